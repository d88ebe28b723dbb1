package postgres

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	amount = `(?P<amount>\$?[0-9.]+)(?:::\w+)?\)?`
	unit   = `(?P<unit>millisecond|ms|sec|min|hour|s|m|h)(?:ond|ute)?s?`
)

// computedIntervals match the usual ways to build an interval from a number.
var computedIntervals = []*regexp.Regexp{
	regexp.MustCompile(amount + ` ?\* ?(?:interval )?'1 ?` + unit + `'`),
	regexp.MustCompile(`'1 ?` + unit + `'(?:::interval)? ?\* ?` + amount),
	regexp.MustCompile(amount + ` ?\|\| ?' ?` + unit + `'`),
	regexp.MustCompile(`make_interval\( ?` + unit + ` ?(?:=>|:=) ?` + amount),
	regexp.MustCompile(`interval '` + amount + `' ` + unit + `\b`),
	regexp.MustCompile(`'` + amount + ` ?(?P<unit>millisecond)s?'`),
}

// Intervals as text: "5 minutes" in a parameter, and 00:05:00.
var (
	inWords = regexp.MustCompile(`^"` + amount + ` ?` + unit + `"$`)
	asClock = regexp.MustCompile(`['"](\d\d):(\d\d):(\d\d)[0-9.]*['"]`)
)

var goUnits = strings.NewReplacer("millisecond", "ms", "sec", "s", "min", "m", "hour", "h")

// explainIntervals spells out the intervals that a statement computes, since the search infers
// lease durations from the journal. The values come from describeParameter.
func explainIntervals(sql string, values []string) (notes []string) {
	if sql = strings.ToLower(sql); !strings.Contains(sql, "interval") {
		return nil
	}
	add := func(source, duration string) {
		d, err := time.ParseDuration(duration)
		note := fmt.Sprintf("%s = interval %v", source, d)
		if err == nil && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	scan := func(text string, patterns ...*regexp.Regexp) {
		for _, pattern := range patterns {
			for _, match := range pattern.FindAllStringSubmatch(text, -1) {
				number := match[pattern.SubexpIndex("amount")]
				if i, _ := strconv.Atoi(number[1:]); number[0] == '$' && 0 < i && i <= len(values) {
					number = strings.Trim(values[i-1], `"`)
				}
				add(number, number+goUnits.Replace(match[pattern.SubexpIndex("unit")]))
			}
		}
		for _, match := range asClock.FindAllStringSubmatch(text, -1) {
			add(match[0], match[1]+"h"+match[2]+"m"+match[3]+"s")
		}
	}
	scan(sql, computedIntervals...)
	for _, value := range values {
		scan(value, inWords)
		if text := strings.Trim(value, `"`); text != "0" && !inWords.MatchString(value) {
			add(value, text) // PostgreSQL also reads Go's 2m0s
		}
	}
	return notes
}
