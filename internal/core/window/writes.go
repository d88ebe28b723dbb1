package window

// Which calls of a run have left something behind.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// target names what a call acts on, as the sources of the state do. It is "" if the call does not
// show that.
func (s *step) target() string {
	switch {
	case s.Backend == faultspec.HTTP:
		method, rest, _ := strings.Cut(s.text, " ")
		address, _, _ := strings.Cut(rest, " ")
		address, _, _ = strings.Cut(address, "?")
		if slash := strings.Index(address, "/"); slash >= 0 {
			return method + " " + s.Peer + state.General(address[slash:])
		}
		return ""
	case s.Backend.Is(faultspec.Outside):
		return state.AnyMail
	case s.Backend == faultspec.Files, s.Backend == faultspec.Network:
		return ""
	}
	return s.Access.Target
}

// durableWrites takes the session of each task. MongoDB's calls have none, so those of one process
// count as one session.
func (t *Trace) durableWrites(statements map[int]journal.Statement) map[*step]bool {
	type session struct {
		incarnation
		peer   string
		number int
	}
	durable := map[*step]bool{}
	pending := map[session]transaction{}
	for _, s := range t.steps {
		in := session{incarnation{s.Process, s.life}, s.Peer, statements[s.task].Session}
		switch {
		case s.isReport(), s.applied == 0, s.Backend == faultspec.Network:
		case s.isCommit():
			for _, write := range pending[in].writes() {
				durable[write] = s.changes
			}
			delete(pending, in)
		case s.Access.Boundary != 0:
			pending[in] = pending[in].after(s)
		case !s.hasWritten():
		case s.changes && !s.Access.IsQueued:
			durable[s] = true
		default:
			pending[in] = append(pending[in], s)
		}
	}
	return durable
}

// hasWritten does not hold for a write that has found nothing to do.
func (s *step) hasWritten() bool {
	switch s.Backend.Store().Model {
	case faultspec.Keys:
		return s.changes && (!s.Access.IsEmpty || s.Access.WritesAnyway)
	case faultspec.Tables:
		return s.documents > 0 && (s.changes || s.Has(operation.Writes))
	}
	return s.changes || (s.documents > 0 && s.Has(operation.Writes))
}
