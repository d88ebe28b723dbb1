package window

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Harm is what a window has to explain. The zero value says nothing about it.
type Harm struct {
	// Subjects names the tables, keys and outside calls that differ.
	Subjects []string
	// Peer is the other end of the call that is its cause, or "".
	Peer string
	// IsLoss says that work is missing.
	IsLoss bool
	// IsUnrecorded says that it begins with an answer, and not with a write.
	IsUnrecorded bool
	// IsRace says that a rival has come between two calls.
	IsRace bool
	// Racers is that of outcome.Ending.
	Racers [2]string
	// During, if set, has the times in which the step that is to blame has worked.
	During []outcome.Period
	// Code has the innermost lines from which a run without faults has the first effect that
	// differs.
	Code []finding.Source
}

func (h Harm) beginsAt(s *step) bool {
	isSame := func(a, b finding.Source) bool { return a.Path == b.Path && a.Line == b.Line }
	return len(h.Code) > 0 && slices.EqualFunc(h.Code, s.lines[:min(len(h.Code), len(s.lines))], isSame)
}

func (h Harm) mayBeAt(at time.Duration) bool {
	return h.During == nil || slices.ContainsFunc(h.During, func(p outcome.Period) bool { return p.From <= at && at < p.To })
}

func (h Harm) isAbout(s *step) bool {
	return slices.ContainsFunc(h.Subjects, func(subject string) bool {
		return state.IsTarget(subject, s.target()) || strings.Contains(subject, cmp.Or(s.object, s.Peer)) || slices.Contains(s.written(), subject)
	})
}

// needs reports whether the loss of a write can have led to the harm: the write is missing itself,
// or it hands work on to another goroutine. usual is the run that has the write.
func (h Harm) needs(write *step, usual *Trace) bool {
	if h.IsUnrecorded {
		return false
	}
	if !h.IsLoss || write.target() == "" || write.isCommit() || h.isAbout(write) {
		return true
	}
	return slices.ContainsFunc(usual.steps, func(s *step) bool {
		mayRead := s.Peer == write.Peer && (s.meets(write) || s.fetches || !s.Access.IsComplete)
		return mayRead && s.issued > write.issued && s.goroutine != write.goroutine
	})
}
