package window

// Which writes a commit commits.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// transaction has the uncommitted writes of a session, and its savepoints.
type transaction []*step

// after returns what is left after a call with a boundary.
func (t transaction) after(s *step) transaction {
	switch s.Access.Boundary {
	case operation.Savepoint:
		return append(t, s)
	case operation.RollbackToSavepoint:
		for i, earlier := range slices.Backward(t) {
			if earlier.Access.Savepoint == s.Access.Savepoint {
				return t[:i+1]
			}
		}
		return t
	}
	return nil
}

func (t transaction) writes() []*step {
	return filter(t, func(s *step) bool { return s.Access.Boundary == 0 })
}

func (s *step) isCommit() bool { return s.Access.Boundary == operation.Commit }

func (s *step) isRollback() bool {
	return s.Access.Boundary == operation.Rollback || s.Access.Boundary == operation.RollbackToSavepoint
}

// nameCommits describes each commit by the writes of its transaction.
func (t *Trace) nameCommits() {
	open := map[uint64]transaction{} // by goroutine
	for _, s := range t.steps {
		if s.isCommit() {
			s.commits(open[s.goroutine].writes())
		}
		if s.Access.Boundary != 0 {
			open[s.goroutine] = open[s.goroutine].after(s)
		} else if !s.changes && (s.mayWrite() || s.Access.IsQueued) {
			open[s.goroutine] = append(open[s.goroutine], s)
		}
	}
}

func (s *step) commits(writes []*step) {
	if len(writes) == 0 {
		return
	}
	s.Access = &operation.Access{Boundary: operation.Commit, Target: writes[0].Access.Target, IsComplete: true}
	for _, write := range writes {
		for _, object := range slices.Insert(write.written(), 0, write.object) {
			if object != "" {
				s.Access.Add(object, true)
			}
		}
	}
	s.object = writes[0].object
	s.text = "commit of " + writes[0].text
	if objects := s.written(); len(objects) > 1 {
		s.text = "commit to " + timeline.Printable(strings.Join(objects, ", ")) + ": " + writes[0].text
	}
}
