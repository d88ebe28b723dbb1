package outcome

// How the fields of a record differ. The file of approved outcomes gets only words such as "paid",
// since anything else may be a secret, or may change with each retry.

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// change is a field or a list that differs.
type change struct {
	column
	// kind and details are the same for one more retry.
	kind    Kind
	details []string
	diff    []string
	// isOrder says that only an order differs, and isOfMark that only an ID or a time does.
	isOrder, isOfMark bool
	// setsTime says that one run has a time there, and the other has nothing.
	setsTime bool
	// movesTime says that both runs have a time there.
	movesTime bool
	// rise is by how much the run's number exceeds that of the reference, or 0.
	rise float64
	// fillsBlank says that the reference has nothing there or 0, and the run a text, an item or a
	// positive number.
	fillsBlank bool
	// marks is Record.IsMarked.
	marks bool
	// isShorter says that the run has a lower number, or only the start of the text.
	isShorter bool
	// isLink says that the field refers to another record.
	isLink bool
}

func (c change) name() string { return strings.TrimSuffix(c.column.String(), anyItems) }

// says continues the name of the column.
func (c change) says() string { return c.kind.says(c.details...) }

// rank puts first what says most.
func (c change) rank() int {
	class := wordings[c.kind].class
	if class == Changed && c.kind != OtherWord {
		return int(Changed) + 1
	}
	return int(class)
}

var (
	plainWord = regexp.MustCompile(`^([a-z_.-]{1,30}|[A-Z_.-]{1,30}|([A-Z]?[a-z]{2,} ?){1,3})$`)
)

func isWord(text string) bool { return len(text) <= 30 && plainWord.MatchString(text) }

func isFlag(text string) bool { return slices.Contains([]string{"0", "1", "true", "false"}, text) }

// isUnset also holds for the zero value of a time in Go.
func isUnset(text string) bool { return text == "" || strings.HasPrefix(text, "0001-01-01") }

func isTime(text string) bool {
	return text == aTime || (!isUnset(text) && wholeTime.MatchString(text))
}

// isSecret judges a key of Redis by its own name, since its value has none.
func (c column) isSecret() bool {
	if strings.HasPrefix(c.source, state.FilePrefix) { // any file may have a private key
		return c.path != state.SizeField
	}
	return state.SecretName.MatchString(c.path) || (strings.HasPrefix(c.path, wholeValue) && state.SecretName.MatchString(c.source))
}

// isSayable reports whether a value may be part of a line. A random code can look like a word, so
// the column must have had a word that is the same in every run.
func (f *Form) isSayable(c column, text string) bool {
	return isWord(text) && f.worded[c] && !c.isSecret() && (f.fixed[c][text] || !f.varying[c])
}

// changes compares a thing of the reference with what it has become. always is that of a pairer.
func (f *Form) changes(source string, pair [2]*thing, always bool) (all []change) {
	want, got := pair[0], pair[1]
	for _, path := range keysOf(want.fields, got.fields) {
		wanted, isWanted := want.fields[path]
		have, isSet := got.fields[path]
		c := column{source, path}
		switch {
		case wanted != have:
			all = append(all, f.changed(c, wanted, have, !isWanted || !isSet))
		case isWanted != isSet:
			all = append(all, emptied(c, `""`, isSet))
		}
	}
	for _, path := range keysOf(want.lists, got.lists) {
		wanted, isWanted := want.lists[path]
		have, isSet := got.lists[path]
		paired := pairer{prefix: path + ".", always: always}.pair(without(wanted, have), without(have, wanted))
		for _, items := range paired.changed {
			all = append(all, f.changes(source, items, always)...)
		}
		c := column{source, path + anyItems}
		if isWanted != isSet && len(wanted)+len(have) == 0 {
			all = append(all, emptied(c, "[]", isSet))
		}
		if len(paired.missing) > 0 {
			details := []string{"an ", "item"}
			if len(paired.missing) == len(wanted) && len(wanted) > 1 {
				details = []string{"all its ", "items"}
			}
			all = append(all, change{column: c, kind: Lacks, details: details, diff: f.diffOfRecords("-", source, paired.missing)})
		}
		for _, item := range paired.extra {
			extra := change{column: c, kind: HasAnother, details: []string{"", "item"}, fillsBlank: len(wanted) == 0, diff: f.diffOfRecords("+", source, []*thing{item})}
			if slices.ContainsFunc(wanted, func(other *thing) bool { return isSame(item, other) }) {
				extra.kind = Repeats
				extra.details = []string{"an ", "item"}
			}
			all = append(all, extra)
		}
	}
	return all
}

// changed takes whether an empty text stands for null.
func (f *Form) changed(c column, want, got string, hasNull bool) change {
	result := change{column: c, isOrder: want != "" && sortedWords(want) == sortedWords(got)}
	result.setsTime = (want == aTime && isUnset(got)) || (got == aTime && isUnset(want))
	result.movesTime = isTime(want) && isTime(got)
	result.isLink = want == anID || got == anID
	wanted, wantErr := strconv.ParseFloat(want, 64)
	have, gotErr := strconv.ParseFloat(got, 64)
	result.marks = (got == aTime && isUnset(want)) || (isFlag(want) && isFlag(got))
	result.fillsBlank = isZero(want) && !isZero(got) && have >= 0 && !result.isLink && !result.setsTime
	result.isShorter = strings.HasPrefix(want, got) || (wantErr == nil && gotErr == nil && have < wanted) || isBriefer(got, want)
	switch {
	case isUnset(got):
		result.kind = NotSet
	case f.isSayable(c, got) && f.isSayable(c, want):
		result.kind = OtherWord
		result.details = []string{literal(got), literal(want)}
		result.marks = true
		return result
	case isUnset(want):
		result.kind = IsSet
	case wantErr == nil && gotErr == nil && have > wanted:
		result.kind = Higher
		result.rise = have - wanted
	case wantErr == nil && gotErr == nil && have < wanted:
		result.kind = Lower
	default:
		result.kind = OtherValue
	}
	if !c.isSecret() {
		want, got = aroundDifference(redact.Text(want), redact.Text(got))
		result.diff = []string{"- " + c.String() + ": " + shown(want, hasNull), "+ " + c.String() + ": " + shown(got, hasNull)}
	}
	return result
}

// isBriefer reports whether two texts are durations such as "1h30m", and the first is the shorter.
func isBriefer(a, b string) bool {
	first, firstErr := time.ParseDuration(a)
	second, secondErr := time.ParseDuration(b)
	return firstErr == nil && secondErr == nil && first < second
}

// BothValues shows a field as the reference has it and as the run does, unless it may be a secret.
func BothValues(source, path, want, got string) []string {
	c := column{source, path}
	if c.isSecret() {
		return nil
	}
	want, got = aroundDifference(redact.Text(want), redact.Text(got))
	return []string{"- " + c.String() + ": " + shown(want, false), "+ " + c.String() + ": " + shown(got, false)}
}

// emptied is the change from null to an empty text or list, or else the reverse.
func emptied(c column, empty string, toEmpty bool) change {
	want, got := empty, "null"
	if toEmpty {
		want, got = got, want
	}
	result := change{column: c, kind: NotSet}
	result.diff = []string{"- " + result.name() + ": " + want, "+ " + result.name() + ": " + got}
	return result
}

// aroundDifference drops the start that two long texts share.
func aroundDifference(a, b string) (string, string) {
	const context = 20
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	from := strings.LastIndexByte(a[:max(0, same-context)], ' ')
	if from < 0 {
		return a, b
	}
	return "…" + a[from:], "…" + b[from:]
}

var bare = regexp.MustCompile(`^(true|false|-?\d+(\.\d+)?|‹\w+›)$`)

func literal(text string) string {
	if bare.MatchString(text) {
		return text
	}
	return strconv.Quote(text)
}

func shown(text string, mayBeNull bool) string {
	if text == "" && mayBeNull {
		return "null"
	}
	return literal(clip.To(text, 70))
}

// diffOfRecords shows the first few things, each on one line behind a sign.
func (f *Form) diffOfRecords(sign, source string, things []*thing) (lines []string) {
	const maxRecords, width = 2, 120
	const maxRedacted = 1 << 13 // a blob is slow to scan, and no secret that is shown is so long
	for _, t := range things[:min(len(things), maxRecords)] {
		var fields []string
		for _, path := range slices.Sorted(maps.Keys(t.fields)) {
			value := t.fields[path]
			isMark := strings.HasPrefix(value, markBegin) && bare.MatchString(value)
			if !isUnset(value) && !isMark && !(column{source, path}).isSecret() {
				start := value[:min(len(value), maxRedacted)]
				fields = append(fields, path+" "+shown(redact.Text(start), false))
			}
		}
		if len(fields) > 0 {
			lines = append(lines, clip.To(sign+" "+source+": "+strings.Join(fields, ", "), width))
		}
	}
	return lines
}
