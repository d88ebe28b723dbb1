package outcome

import (
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Ignored has the tables and fields that the user leaves out of every comparison. A nil *Ignored
// has none.
type Ignored struct {
	entries []*ignoredName
}

type ignoredName struct {
	name    string
	pattern *regexp.Regexp
	line    *line
	// matched says that some run has had such a table or field.
	matched atomic.Bool
}

func (i *Ignored) add(name string, from *line) {
	pattern := regexp.MustCompile("^" + Glob(textfile.PlainQuotes(name)) + `($|\.)`)
	i.entries = append(i.entries, &ignoredName{name: name, pattern: pattern, line: from})
}

// Glob returns the regular expression for a name in which * matches anything.
func Glob(name string) string {
	return strings.ReplaceAll(regexp.QuoteMeta(strings.ToValidUTF8(name, "*")), `\*`, ".*")
}

// Names lists the entries as the user has written them.
func (i *Ignored) Names() (names []string) {
	for _, entry := range i.entries {
		names = append(names, entry.name)
	}
	return names
}

// Has reports whether a whole source is ignored.
func (i *Ignored) Has(source string) bool { return i.matches(source) }

func (i *Ignored) matches(name string) (found bool) {
	if i == nil {
		return false
	}
	name = textfile.PlainQuotes(name)
	for _, entry := range i.entries {
		if entry.pattern.MatchString(name) {
			entry.matched.Store(true)
			found = true
		}
	}
	return found
}

// Earlier returns the shorter lists that the user may have had when a line was printed: each start
// of this list, and this list without one entry.
func (i *Ignored) Earlier() (all []*Ignored) {
	for k := range i.entries {
		all = append(all, &Ignored{entries: i.entries[:k]})
		if rest := i.entries[k+1:]; len(rest) > 0 {
			all = append(all, &Ignored{entries: slices.Concat(i.entries[:k], rest)})
		}
	}
	return all
}

// hides reports whether only ignored fields have a difference.
func (i *Ignored) hides(d Difference) bool {
	isCompared := func(path string) bool {
		return !i.matches(strings.TrimSuffix(column{d.Source, path}.String(), anyItems))
	}
	isShown := func(r Record) bool { return len(r.Fields) == 0 || slices.ContainsFunc(r.Fields, isCompared) }
	return len(d.Records) > 0 && !slices.ContainsFunc(d.Records, isShown)
}

// HasLines reports whether the user has approved or recorded anything.
func (a *Approvals) HasLines() bool { return len(a.rules) > 0 }

// Reconsider takes the ending that the verdict's run has if less is ignored. A symptom is covered
// if the lines cover all that differs in its source there, apart from what is ignored now.
func (a *Approvals) Reconsider(v *Verdict, earlier Ending) {
	then := a.Judge(earlier)
	subjects, earlierSubjects := v.Outcome.Subjects(), then.Outcome.Subjects()
	for i, s := range v.Symptoms {
		var counterparts []int
		for k, other := range then.Symptoms {
			if earlierSubjects[other.Of] == subjects[s.Of] && !a.Ignored.hides(then.Outcome[other.Of]) {
				counterparts = append(counterparts, k)
			}
		}
		if v.ruleOf(i) != nil || slices.ContainsFunc(counterparts, func(k int) bool { return then.ruleOf(k) == nil }) {
			continue
		}
		for _, u := range then.uses {
			if slices.ContainsFunc(counterparts, func(k int) bool { return then.ruleOf(k) == u.rule }) {
				v.uses = append(v.uses, use{u.rule, []int{i}, u.cause})
			}
		}
	}
	v.conclude()
}

// InWordsOf returns the ending with another outcome of the same run, and without symptoms.
func (e Ending) InWordsOf(o Outcome) Ending {
	other := Ending{Outcome: o, Causes: e.Causes, UsualCauses: e.UsualCauses}
	unusual := slices.DeleteFunc(slices.Clone(e.Outcome), func(d Difference) bool { return slices.Contains(e.Usual, d.Line) })
	for i, subject := range o.Subjects() {
		if len(e.Usual) > 0 && !slices.Contains(unusual.Subjects(), subject) {
			other.Usual = append(other.Usual, o[i].Line)
		}
	}
	return other
}
