package window

import (
	"cmp"
	"slices"
	"strings"
)

// Harm is what a window has to explain. The zero value says nothing about it.
type Harm struct {
	// Subjects names the tables, keys and outside calls that differ.
	Subjects []string
	// Peer is the other end of the call that is its cause, or "".
	Peer string
}

func (h Harm) isAbout(s *step) bool {
	return slices.ContainsFunc(h.Subjects, func(subject string) bool { return strings.Contains(subject, cmp.Or(s.object, s.Peer)) })
}
