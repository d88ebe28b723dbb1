package operators

import (
	"fmt"
	"slices"
	"strings"
)

// Equivalent is a mutant, or a pattern of mutants, without an observable effect.
type Equivalent struct {
	Name   string // ** matches anything
	Reason string
}

// ParseEquivalents reads paragraphs that each have a reason, in lines that begin with #, followed
// by one mutant's name per line.
func ParseEquivalents(text string) (all []Equivalent, err error) {
	reason, named := "", false
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		comment, isReason := strings.CutPrefix(line, "#")
		switch {
		case line == "":
			reason, named = "", false
		case isReason && named:
			return nil, fmt.Errorf("line %d: a reason stands before the names that it is for; begin a new paragraph", i+1)
		case isReason:
			reason = strings.TrimSpace(reason + " " + strings.TrimSpace(comment))
		case reason == "":
			return nil, fmt.Errorf("line %d: %q has no reason; write it above, in lines that begin with #", i+1, line)
		default:
			all, named = append(all, Equivalent{line, reason}), true
		}
	}
	return all, nil
}

func (e Equivalent) matches(name string) bool {
	pieces := strings.Split(e.Name, "**")
	rest, ok := strings.CutPrefix(name, pieces[0])
	if !ok || len(pieces) == 1 {
		return ok && rest == ""
	}
	last := len(pieces) - 1
	for _, piece := range pieces[1:last] {
		if _, rest, ok = strings.Cut(rest, piece); !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, pieces[last])
}

// Exclude removes the listed mutants from the source. It returns their number, and the entries that
// match nothing.
func (s *Source) Exclude(list []Equivalent) (left int, stale []Equivalent) {
	used := make([]bool, len(list))
	all := len(s.Mutants)
	s.Mutants = slices.DeleteFunc(s.Mutants, func(m Mutant) (equivalent bool) {
		for i, e := range list {
			if e.matches(m.Name) {
				used[i], equivalent = true, true
			}
		}
		return equivalent
	})
	for i, e := range list {
		if !used[i] {
			stale = append(stale, e)
		}
	}
	return all - len(s.Mutants), stale
}
