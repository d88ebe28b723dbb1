package outcome

// What a whole table says about the user's lines: which match nothing, and which could be narrower.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// Review is the result of holding the user's lines against all verdicts of a table.
type Review struct {
	// Unmatched has a remark for each line or cause that no run has needed, and Gone one for each
	// known bug among those.
	Unmatched, Gone []string
	// narrower has what to write in place of each line without a cause.
	narrower map[*line][]string
	broad    []*line
	// stale has the lines of the file that no run has needed at all.
	stale []*line
}

// Review takes every verdict of a table.
func (a *Approvals) Review(verdicts []*Verdict) Review {
	uses := map[*rule][]Ending{}
	for _, v := range verdicts {
		for _, u := range v.uses {
			// A known bug that a wider approval covers too must not become approved by a narrower
			// line.
			isOverruled := !slices.ContainsFunc(u.symptoms, func(i int) bool { return v.StatusOf(i) == u.status })
			if !isOverruled || (u.status == Known && !u.namesOrigin) {
				uses[u.rule] = append(uses[u.rule], Ending{Outcome: v.outcomeOf(u.symptoms), Causes: []Cause{u.cause}})
			}
		}
	}
	review := Review{narrower: map[*line][]string{}}
	for _, r := range a.rules {
		if r.isBroad() && len(uses[r]) > 0 {
			review.broad = append(review.broad, r.line)
			review.narrower[r.line] = Lines(r.line.verb, uses[r])
		}
	}
	for _, rules := range a.byLine() {
		unused := slices.DeleteFunc(slices.Clone(rules), func(r *rule) bool { return len(uses[r]) > 0 })
		review.addUnused(rules, unused, verdicts)
		review.addRarer(rules, uses)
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

// addUnused takes the rules of one line. A bug with several origins is gone only once all are.
func (r *Review) addUnused(rules, unused []*rule, verdicts []*Verdict) {
	if len(unused) == 0 {
		return
	}
	l := rules[0].line
	subject := l.String()
	isPart := len(unused) < len(rules)
	if !isPart && l.number > 0 {
		r.stale = append(r.stale, l)
	}
	if isPart {
		var parts []string
		for _, one := range unused {
			part := one.cause.String()
			if one.namesOrigin {
				part = one.clauses[0] + when + part
			}
			parts = append(parts, part)
		}
		subject = fmt.Sprintf("%q in %s", strings.Join(parts, ", "), l)
	} else if near := nearestTo(l.rest, verdicts); near != "" && !rules[0].namesOrigin {
		subject += "\n  the nearest outcome: " + near
	}
	// A new finding may be the known bug under another name, as after the change of a route.
	hasNew := slices.ContainsFunc(verdicts, func(v *Verdict) bool { return v.Status == NotApproved })
	if l.verb != Know || hasNew || (isPart && rules[0].namesOrigin) {
		r.Unmatched = append(r.Unmatched, "matches no outcome: "+subject)
		return
	}
	r.Gone = append(r.Gone, "a known bug is gone, so remove "+subject)
}

// addRarer notices a bug that a fix has made rarer. Its line would hide the bug's return.
func (r *Review) addRarer(rules []*rule, uses map[*rule][]Ending) {
	var kinds []injection.Cause
	for _, one := range rules {
		for _, e := range uses[one] {
			kinds = append(kinds, e.Cause().Kind)
		}
	}
	if first := rules[0]; first.orRarer && len(kinds) > 0 && slices.Min(kinds) > first.cause.Kind {
		r.Unmatched = append(r.Unmatched, fmt.Sprintf("now needs a rarer cause, so write %q in %s", Cause{Kind: slices.Min(kinds)}.String()+orRarer, first.line))
	}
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
		names := namesOf(slices.Compact(causes[text]))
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

// StalePrefix turns a stale line into a comment.
const StalePrefix = "# matches nothing: "

// Stale counts the lines of the file that cover nothing.
func (r Review) Stale() int { return len(r.stale) }

// Rewritten returns the text of the file with the narrower lines. They take the place of the old
// one, and keep its comment. Those for an entry of the Service follow at the end. A stale line
// becomes a comment, so that its reason is at hand for the line that replaces it.
func (r Review) Rewritten(file string) string {
	lines := strings.Split(file, "\n")
	for _, l := range r.stale {
		lines[l.number-1] = StalePrefix + lines[l.number-1]
	}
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
