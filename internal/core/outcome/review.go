package outcome

// What a whole table says about the user's lines: which match nothing, and which could be narrower.

import (
	"fmt"
	"slices"
	"strings"
)

// Review is the result of holding the user's lines against all verdicts of a table.
type Review struct {
	// Unmatched has a remark for each line or cause that no run has needed, and Gone one for each
	// known bug among those.
	Unmatched, Gone []string
	// narrower has what to write in place of each line without a cause.
	narrower map[*line][]string
	broad    []*line
}

// Review takes every verdict of a table.
func (a *Approvals) Review(verdicts []*Verdict) Review {
	uses := map[*rule][]use{}
	for _, v := range verdicts {
		for _, u := range v.uses {
			uses[u.rule] = append(uses[u.rule], u)
		}
	}
	review := Review{narrower: map[*line][]string{}}
	for _, r := range a.rules {
		if r.isBroad() && len(uses[r]) > 0 {
			var endings []Ending
			for _, u := range uses[r] {
				endings = append(endings, Ending{Outcome: u.outcome, Causes: []Cause{u.cause}})
			}
			review.broad = append(review.broad, r.line)
			review.narrower[r.line] = Lines(r.line.verb, endings)
		}
	}
	for _, rules := range a.byLine() {
		unused := slices.DeleteFunc(slices.Clone(rules), func(r *rule) bool { return len(uses[r]) > 0 })
		review.addUnused(rules, unused, verdicts)
	}
	for _, entry := range a.Ignored.entries {
		if !entry.matched.Load() {
			review.Unmatched = append(review.Unmatched, "matches no table or field: "+entry.line.String())
		}
	}
	return review
}

func (a *Approvals) byLine() (lines [][]*rule) {
	for i, r := range a.rules {
		if i == 0 || r.line != a.rules[i-1].line {
			lines = append(lines, nil)
		}
		lines[len(lines)-1] = append(lines[len(lines)-1], r)
	}
	return lines
}

// addUnused takes the rules of one line.
func (r *Review) addUnused(rules, unused []*rule, verdicts []*Verdict) {
	if len(unused) == 0 {
		return
	}
	l := rules[0].line
	subject := l.String()
	if len(unused) < len(rules) {
		var causes []string
		for _, one := range unused {
			causes = append(causes, one.cause.String())
		}
		subject = fmt.Sprintf("%q in %s", strings.Join(causes, ", "), l)
	} else if near := nearestTo(l.rest, verdicts); near != "" {
		subject += "\n  the nearest outcome: " + near
	}
	if l.verb == Know {
		r.Gone = append(r.Gone, "a known bug is gone, so remove "+subject)
		return
	}
	r.Unmatched = append(r.Unmatched, "matches no outcome: "+subject)
}

// nearestTo returns the line of the verdict that shares most of its words with a text, if any
// shares half of them.
func nearestTo(text string, verdicts []*Verdict) (nearest string) {
	wordsOf := func(text string) []string {
		words := wordOfName.FindAllString(strings.ToLower(text), -1)
		slices.Sort(words)
		return slices.Compact(words)
	}
	wanted := wordsOf(text)
	best := 0.5
	for _, v := range verdicts {
		line := v.Outcome.Line()
		if whenPart.MatchString(text) {
			line = v.Line()
		}
		words := wordsOf(line)
		shared := len(slices.DeleteFunc(slices.Clone(words), func(word string) bool { return !slices.Contains(wanted, word) }))
		if share := float64(2*shared) / float64(len(words)+len(wanted)); share > best {
			best = share
			nearest = v.Line()
		}
	}
	return nearest
}

// Lines returns those of the file for some endings. Each outcome has one, with all its causes.
func Lines(verb string, endings []Ending) (lines []string) {
	var outcomes []string
	causes := map[string][]Cause{}
	for _, e := range endings {
		text := e.Outcome.Line()
		if causes[text] == nil {
			outcomes = append(outcomes, text)
		}
		causes[text] = append(causes[text], e.Cause())
	}
	for _, text := range outcomes {
		slices.SortFunc(causes[text], Cause.Compare)
		var names []string
		for _, cause := range slices.Compact(causes[text]) {
			names = append(names, cause.String())
		}
		lines = append(lines, verb+" "+text+when+strings.Join(names, ", "))
	}
	return lines
}

// Narrower has the lines to write in place of those that name no cause. It is "" if there are none.
func (r Review) Narrower() string {
	if len(r.broad) == 0 {
		return ""
	}
	lines := []string{"\n\nAn approval that names no cause covers any, and so can hide a bug. These lines are narrower:"}
	for _, l := range r.broad {
		lines = append(lines, r.narrower[l]...)
	}
	return strings.Join(lines, "\n")
}

// Narrowed returns the text of the file with the narrower lines. They take the place of the old
// one, and keep its comment. Those for an entry of the Service follow at the end.
func (r Review) Narrowed(file string) string {
	lines := strings.Split(file, "\n")
	var added []string
	for _, l := range r.broad {
		narrower := slices.Clone(r.narrower[l])
		if l.number == 0 {
			added = append(added, slices.DeleteFunc(narrower, func(text string) bool { return slices.Contains(lines, text) })...)
			continue
		}
		if _, comment, has := strings.Cut(lines[l.number-1], "#"); has {
			narrower[0] += " #" + comment
		}
		lines[l.number-1] = strings.Join(narrower, "\n")
	}
	return Appended(strings.Join(lines, "\n"), added)
}

// Appended adds lines to the text of a file.
func Appended(file string, lines []string) string {
	if len(lines) == 0 {
		return file
	}
	return strings.TrimLeft(file+"\n"+strings.Join(lines, "\n"), "\n") + "\n"
}
