package outcome

// The words of a value, and those that are times.

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

const timestamp = `(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d(?:\.\d+)?)(?:Z| ?([+-])(\d\d):?(\d\d)?)?(?: UTC)?(?: m=[+-][\d.]+)?`

var (
	// wordOfText is coarse, so that a UUID or a token in base64 is one word whatever its letters.
	wordOfText = regexp.MustCompile(timestamp + `|[^\s"'<>,;&?=()\[\]{}|]+`)
	wholeTime  = regexp.MustCompile(`^` + timestamp + `$`)
)

// place is where a word stands in the values of a column.
type place struct {
	column
	// after is the last fixed word before it, and skipped counts the others since then.
	after   string
	skipped int
}

// replaceVarying calls replace for each word of a text that is not fixed, and returns the text with
// the results.
func replaceVarying(c column, text string, fixed set, replace func(at place, word string) string) string {
	at := place{column: c}
	return wordOfText.ReplaceAllStringFunc(text, func(word string) string {
		if fixed[word] {
			at = place{column: c, after: word}
			return word
		}
		replaced := replace(at, word)
		at.skipped++
		return replaced
	})
}

// commonPrefix returns the start that words share, such as "https://shop.example/r/" or "ch_". It
// has digits only in a path, since those of a time may be the same in all runs so far.
func commonPrefix(words []string) string {
	end, hasDigit := 0, false
	for i := range len(words[0]) {
		letter := words[0][i]
		for _, word := range words {
			if len(word) <= i+1 || word[i] != letter {
				return words[0][:end]
			}
		}
		hasDigit = hasDigit || isDigit(letter)
		if letter == '/' || (!hasDigit && isSeparator(letter)) {
			end = i + 1
		}
	}
	return words[0][:end]
}

// commonSuffix returns the end without digits that words share, such as "@shop.example" or ".pdf".
func commonSuffix(words []string) string {
	first, length := words[0], 0
	for i := 1; i <= len(first); i++ {
		letter := first[len(first)-i]
		for _, word := range words {
			if len(word) <= i || word[len(word)-i] != letter || isDigit(letter) {
				return first[len(first)-length:]
			}
		}
		if isSeparator(letter) {
			length = i
		}
	}
	return first[len(first)-length:]
}

func isDigit(letter byte) bool     { return '0' <= letter && letter <= '9' }
func isSeparator(letter byte) bool { return strings.IndexByte("/:_-.#@!", letter) >= 0 }

// nearby is how far from a run a number may be, to be taken for a Unix time.
const nearby = 5 * 365 * 24 * time.Hour

// unitOf returns the unit in which a number is a time near a run, or 0.
func unitOf(word string, run time.Time) time.Duration {
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond} {
		if at, ok := parseTime(word, unit); ok && at.Sub(run).Abs() < nearby {
			return unit
		}
	}
	return 0
}

// parseTime reads a timestamp, or a Unix time in a unit unless that is 0. Without a zone, it is
// UTC.
func parseTime(word string, unit time.Duration) (time.Time, bool) {
	if parts := wholeTime.FindStringSubmatch(word); parts != nil {
		at, err := time.Parse("2006-01-02 15:04:05", parts[1]+" "+parts[2])
		hours, _ := strconv.Atoi(parts[4]) // 0 if it is absent
		minutes, _ := strconv.Atoi(parts[5])
		offset := time.Duration(hours)*time.Hour + time.Duration(minutes)*time.Minute
		if parts[3] == "-" {
			offset = -offset
		}
		return at.Add(-offset), err == nil
	}
	const latest = 1e11 // seconds, which is beyond the year 5000
	number, err := strconv.ParseFloat(word, 64)
	seconds := number * unit.Seconds()
	if err != nil || !(0 < seconds && seconds < latest) {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(seconds * 1000)), true
}

// isZero reports whether a value is the zero of its type, which is no ID and no time.
func isZero(text string) bool {
	return strings.Trim(text, "0-") == "" || strings.HasPrefix(text, "0001-01-01")
}
