package mutation

import (
	"fmt"
	"strings"
)

// Equivalent is a mutant, or a pattern of mutants, that no check is expected to kill.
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

// Matches reports whether the entry covers the mutant of that name.
func (e Equivalent) Matches(name string) bool {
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
