package postgres

import (
	"cmp"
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

var literalInterval = regexp.MustCompile(`(?i)'([0-9.]+) ?(ms|s|m|h)(?:ec|econd|in|inute|our)?s?'`)

// literalIntervals returns those that a statement spells out, such as '30 seconds'.
func literalIntervals(sql string) (all []time.Duration) {
	if !strings.Contains(sql, "'") {
		return nil
	}
	for _, match := range literalInterval.FindAllStringSubmatch(sql, -1) {
		if d, err := time.ParseDuration(strings.ToLower(match[1] + match[2])); err == nil {
			all = append(all, d)
		}
	}
	return all
}

type interval struct {
	source   string
	duration time.Duration
}

// formula is an interval as a statement computes it. Its amount may be a parameter, such as $1.
type formula struct{ source, amount, unit string }

func formulasIn(text string, patterns ...*regexp.Regexp) (all []formula) {
	for _, pattern := range patterns {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			unit := goUnits.Replace(match[pattern.SubexpIndex("unit")])
			all = append(all, formula{amount: match[pattern.SubexpIndex("amount")], unit: unit})
		}
	}
	for _, match := range asClock.FindAllStringSubmatch(text, -1) {
		all = append(all, formula{source: match[0], amount: match[1] + "h" + match[2] + "m" + match[3], unit: "s"})
	}
	return all
}

// computed returns the intervals that the statement computes. They may be leases.
func (s *statement) computed(values []parameter) (all []interval) {
	if !s.hasInterval {
		return nil
	}
	add := func(source, duration string) {
		if d, err := time.ParseDuration(duration); err == nil && !slices.Contains(all, interval{source, d}) {
			all = append(all, interval{source, d})
		}
	}
	evaluate := func(formulas []formula) {
		for _, f := range formulas {
			number := f.amount
			if i, _ := strconv.Atoi(number[1:]); number[0] == '$' && 0 < i && i <= len(values) {
				number = values[i-1].value
			}
			add(cmp.Or(f.source, number), number+f.unit)
		}
	}
	evaluate(s.formulas)
	for _, p := range values {
		const maxLength = 40
		if quoted := `"` + p.value + `"`; p.isText && len(p.value) <= maxLength {
			evaluate(formulasIn(quoted, inWords))
			if p.value != "0" && !inWords.MatchString(quoted) {
				add(quoted, p.value) // PostgreSQL also reads Go's 2m0s
			}
		}
	}
	return all
}
