package stress

// Which failure at the revision stands for which one of the working tree. If a change edits a test,
// several failures of the working tree can resemble the same old one. It excuses only those that
// are most like it, and the others are sought again.

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// pairing is a failure of the working tree, with what the revision has shown of it.
type pairing struct {
	trace
	// first is the first search at the revision.
	first *aim
	// candidates has the failures that any search there has accepted.
	candidates []candidate
	// mayHaveMore says that another search may add a candidate.
	mayHaveMore bool
	// before is the failure at the revision that stands for this one, or nil.
	before *Finding
	// partner has its subtest and message. isSimilar says that it is no twin, or stands for another
	// failure too.
	partner   candidate
	isSimilar bool
	control   control
	// taken has the keys of all failures of the package at the revision that stand for one.
	taken []string
	// old has the statement's wordings at the revision, if those were sampled. If they vary, they
	// are the candidates, and stand for this failure together.
	old wordings
}

// candidate is one subtest and message with which a line fails at the revision.
type candidate struct {
	// line is the failure that the search has reported for the line.
	line *Finding
	// key is the result of finding.Violation.Variant.
	key, test, message string
}

func candidateOf(line *Finding, variant core.Variant) candidate {
	return candidate{line: line, key: variant.Key, test: variant.Violation.Test, message: variant.Violation.What}
}

// reason is like Finding.Reason, but always names the subtest.
func (c candidate) reason() string {
	if c.key == c.line.Violation.Variant() {
		return c.line.Finding.Reason("")
	}
	parts := slices.DeleteFunc([]string{c.test, siteOf(c.line.Violation), c.message}, func(part string) bool { return part == "" })
	return redact.Text(strings.Join(parts, ": "))
}

// nextAim returns an aim that accepts neither a known candidate nor a failure that is taken.
func (p *pairing) nextAim() *aim {
	a := p.aim()
	a.isWhole = p.mayBeOtherRow()
	a.target.Except = slices.Clone(p.taken)
	for _, c := range p.candidates {
		a.target.Except = append(a.target.Except, c.key)
	}
	return a
}

// addCandidates takes the result of a search at the revision.
func (p *pairing) addCandidates(a *aim) {
	p.mayHaveMore = false
	if a.searched != nil && p.control == notControlled {
		p.rows.revision = union(p.rows.revision, rowsOf(p.test, a.searched.rows))
	}
	add := func(c candidate) {
		if !slices.ContainsFunc(p.candidates, func(known candidate) bool { return known.key == c.key }) {
			p.candidates = append(p.candidates, c)
			p.mayHaveMore = true
		}
	}
	line := a.match()
	if line == nil {
		return
	}
	v := line.Violation
	found := candidate{line: line, key: v.Variant(), test: v.Test, message: v.Gist()}
	if a.target.Symptoms[0].Message != "" && !p.hasMessageOf(found) {
		found.message = p.after.Violation.Gist() // the search has seen it outside the gist
	}
	add(found)
	for _, variant := range a.searched.plain.state.Variants {
		if variant.Violation.SameFinding(v) && variant.Origin == v.Origin() {
			add(candidateOf(line, variant))
		}
	}
}

// variantID identifies a failure among those of its side.
type variantID struct{ importPath, key string }

func variantOf(f *Finding) variantID {
	return variantID{importPath: f.Test.Package.ImportPath, key: f.Violation.Variant()}
}

func (p *pairing) variant() variantID { return variantOf(p.after) }

// pair sets the fields before, partner, isSimilar and taken of each pairing.
func pair(pairings []*pairing) {
	// Several searches can show one failure of the working tree, such as those of a test alone and
	// of all tests together. So a candidate goes to a variant, and not to a finding.
	chosen := map[variantID]option{}
	holders := map[variantID][]option{}
	taken := map[string][]string{}
	choose := func(o option) {
		id := o.of.variant()
		old := variantID{importPath: id.importPath, key: o.key}
		chosen[id] = o
		holders[old] = append(holders[old], o)
		taken[id.importPath] = append(taken[id.importPath], o.key)
	}
	for _, p := range pairings {
		if p.old.vary() {
			for _, c := range p.candidates {
				choose(option{of: p, candidate: c, isTwin: p.hasRowOf(c) && !p.isRewritten()})
			}
		}
	}
	options := optionsOf(pairings)
	for _, mayShare := range []bool{false, true} {
		for _, o := range options {
			id := o.of.variant()
			old := variantID{importPath: id.importPath, key: o.key}
			_, isPaired := chosen[id]
			o.isShared = len(holders[old]) > 0
			if isPaired || (o.isShared && !(mayShare && o.isPartWith(holders[old]))) {
				continue
			}
			choose(o)
		}
	}
	for _, p := range pairings {
		p.before = nil
		p.isSimilar = false
		p.taken = taken[p.variant().importPath]
		o, ok := chosen[p.variant()]
		if !ok || len(p.candidates) == 0 {
			continue
		}
		i := slices.IndexFunc(p.candidates, func(c candidate) bool { return c.key == o.key })
		p.before = p.candidates[max(i, 0)].line
		p.partner = o.candidate
		p.isSimilar = !o.isTwin || o.isShared
	}
}

// option is a failure of the working tree, and a candidate that resembles it.
type option struct {
	of *pairing
	candidate
	isTwin, isSameRow bool
	// wordsLost counts the words that only the candidate has, and wordsAdded those that it lacks.
	wordsLost, wordsAdded int
	// isShared says that the candidate stands for another failure already.
	isShared bool
}

// isPartWith reports whether an edit of the test may have divided the candidate into the option and
// the others.
func (o option) isPartWith(others []option) bool {
	isEdited := o.of.anyRow || o.of.anyMessage
	isRival := func(other option) bool { return !o.isRefinedLike(other) && !o.isSplitLike(other) }
	return isEdited && !slices.ContainsFunc(others, isRival)
}

// isRefinedLike reports whether two failures differ only in what the test did not tell before, as
// when a loop gets subtests, or its message gets the name of the case.
func (o option) isRefinedLike(other option) bool {
	isNewRow := func(p *pairing) bool { return !has(p.rows.revision, p.test) }
	isOneRow := o.of.test == other.of.test || (isNewRow(o.of) && isNewRow(other.of))
	// Lost words may name another case, or be chance. Only a flaky failure gets the benefit.
	isAsAlike := o.wordsLost == other.wordsLost || !o.of.after.FailsForReal
	return isOneRow && isAsAlike && !o.isTwin && !other.isTwin && o.isInControl() == other.isInControl()
}

func (o option) isInControl() bool { return o.of.control == oldCodeFails }

// isSplitLike reports whether two failures are at the parts of a rewritten assertion. A part beside
// one that has kept the old message is an added assertion, unless it is flaky with the old code
// too.
func (o option) isSplitLike(other option) bool {
	v, w := o.of.after.Violation, other.of.after.Violation
	isSameStatement := v.Site == w.Site && v.Origin() == w.Origin()
	mayBeOld := !o.of.after.FailsForReal && (o.of.control == notControlled || o.isInControl())
	isAdded := o.isTwin != other.isTwin && !mayBeOld
	return v.Kind() == finding.AnAssertion && o.of.isRewritten() && v.Test == w.Test && !isSameStatement && !isAdded
}

// optionsOf returns the most alike first.
func optionsOf(pairings []*pairing) []option {
	var options []option
	for _, p := range pairings {
		message := p.after.Violation.Gist()
		for _, c := range p.candidates {
			if !p.resembles(c) {
				continue
			}
			options = append(options, option{
				of: p, candidate: c, isTwin: p.isTwin(c), isSameRow: p.hasRowOf(c),
				wordsLost: wordsOnlyIn(c.message, message), wordsAdded: wordsOnlyIn(message, c.message),
			})
		}
	}
	slices.SortStableFunc(options, func(a, b option) int {
		return cmp.Or(
			trueFirst(a.isTwin, b.isTwin), trueFirst(a.isInControl(), b.isInControl()), trueFirst(a.isSameRow, b.isSameRow),
			cmp.Compare(a.wordsLost, b.wordsLost), cmp.Compare(a.wordsAdded, b.wordsAdded))
	})
	return options
}

// wordsOnlyIn counts the words of a message that another lacks. Numbers are no words.
func wordsOnlyIn(message, other string) int {
	wordsOf := func(text string) []string {
		return strings.FieldsFunc(finding.Pattern(text), func(r rune) bool { return !unicode.IsLetter(r) })
	}
	known := wordsOf(other)
	return len(slices.DeleteFunc(wordsOf(message), func(word string) bool { return slices.Contains(known, word) }))
}
