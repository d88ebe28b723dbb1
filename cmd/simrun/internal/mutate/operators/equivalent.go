package operators

import (
	"fmt"
	"slices"
	"strings"
)

// Equivalent is a mistake that changes nothing that anybody could notice, or a family of them.
type Equivalent struct {
	Name   string // ** stands for anything
	Reason string
}

// ParseEquivalents reads a list: paragraphs that give a reason in lines that begin with #, and then
// the names of mistakes, one a line.
func ParseEquivalents(text string) (all []Equivalent, err error) {
	reason, named := "", false
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		said, isReason := strings.CutPrefix(line, "#")
		switch {
		case line == "":
			reason, named = "", false
		case isReason && named:
			return nil, fmt.Errorf("line %d: a reason stands before the names that it is for; begin a new paragraph", i+1)
		case isReason:
			reason = strings.TrimSpace(reason + " " + strings.TrimSpace(said))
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

// Leave takes mistakes out of the source that are listed as equivalent. It returns how many these
// were, and the entries of the list that match nothing.
func (s *Source) Leave(list []Equivalent) (left int, stale []Equivalent) {
	used := make([]bool, len(list))
	all := len(s.Mistakes)
	s.Mistakes = slices.DeleteFunc(s.Mistakes, func(m Mistake) (equivalent bool) {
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
	return all - len(s.Mistakes), stale
}
