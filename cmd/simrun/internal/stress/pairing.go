package stress

// Which failure at the revision stands for which one of the working tree. If a change renumbers the
// rows of a table or rewords a message, several failures of the working tree can match the same old
// one. It excuses only the one that is most like it, and the others are sought again.

import (
	"cmp"
	"slices"
	"strings"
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
	// taken has the keys of all failures of the package at the revision that stand for one.
	taken []string
}

// candidate is one subtest and message with which a line fails at the revision.
type candidate struct {
	// line is the failure that the search has reported for the line.
	line *Finding
	// key is the result of finding.Violation.Variant.
	key, test, message string
}

// nextAim returns an aim that accepts neither a known candidate nor a failure that is taken.
func (p *pairing) nextAim() *aim {
	a := p.aim()
	a.isWhole = p.mayBeInOtherRow()
	a.target.Except = slices.Clone(p.taken)
	for _, c := range p.candidates {
		a.target.Except = append(a.target.Except, c.key)
	}
	return a
}

// hasUnexplained reports whether a candidate is left over, since it does not resemble the failure.
func (p *pairing) hasUnexplained() bool {
	return slices.ContainsFunc(p.candidates, func(c candidate) bool { return !slices.Contains(p.taken, c.key) })
}

// addCandidates takes the result of a search at the revision.
func (p *pairing) addCandidates(a *aim) {
	hasLeftOutRows := a.searched != nil && strings.Contains(a.searched.Name, "/")
	p.mayHaveMore = hasLeftOutRows && p.mayBeInOtherRow()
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
	add(candidate{line: line, key: line.Violation.Variant(), test: line.Violation.Test, message: line.Violation.Gist()})
	for _, variant := range a.searched.plain.state.Variants {
		if variant.Violation.SameFinding(line.Violation) {
			add(candidate{line: line, key: variant.Key, test: variant.Violation.Test, message: variant.Violation.What})
		}
	}
}

// variantID identifies a failure of the working tree.
type variantID struct{ importPath, key string }

func (p *pairing) variant() variantID {
	return variantID{importPath: p.after.Test.Package.ImportPath, key: p.after.Violation.Variant()}
}

// pair sets the fields before and taken of each pairing.
func pair(pairings []*pairing) {
	// Several searches can show one failure of the working tree, such as those of a test alone and
	// of all tests together. So a candidate goes to a variant, and not to a finding.
	chosen := map[variantID]string{}
	taken := map[string][]string{}
	for _, o := range optionsOf(pairings) {
		name := o.variant.importPath
		if chosen[o.variant] == "" && !slices.Contains(taken[name], o.key) {
			chosen[o.variant] = o.key
			taken[name] = append(taken[name], o.key)
		}
	}
	for _, p := range pairings {
		p.before = nil
		p.taken = taken[p.variant().importPath]
		key := chosen[p.variant()]
		if key != "" && len(p.candidates) > 0 {
			i := slices.IndexFunc(p.candidates, func(c candidate) bool { return c.key == key })
			p.before = p.candidates[max(i, 0)].line
		}
	}
}

// option is a variant of the working tree, and the key of a candidate that resembles it.
type option struct {
	variant    variantID
	key        string
	isSameTest bool
	wordsApart int
}

// optionsOf returns the most alike first.
func optionsOf(pairings []*pairing) []option {
	var options []option
	for _, p := range pairings {
		for _, c := range p.candidates {
			if p.resembles(c) {
				distance := wordsApart(c.message, p.after.Violation.Gist())
				options = append(options, option{variant: p.variant(), key: c.key, isSameTest: c.test == p.test, wordsApart: distance})
			}
		}
	}
	slices.SortStableFunc(options, func(a, b option) int {
		return cmp.Or(trueFirst(a.isSameTest, b.isSameTest), cmp.Compare(a.wordsApart, b.wordsApart))
	})
	return options
}

// wordsApart counts the words that only one of two messages has.
func wordsApart(a, b string) int {
	lacking := func(words, others []string) int {
		return len(slices.DeleteFunc(slices.Clone(words), func(word string) bool { return slices.Contains(others, word) }))
	}
	first, second := strings.Fields(a), strings.Fields(b)
	return lacking(first, second) + lacking(second, first)
}
