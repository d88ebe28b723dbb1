package window

// Over which data a call can conflict with another. In doubt it can, since a race too many costs
// only some runs.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// AnyObject is used by a call whose store does not say what it touches. Files is used by every
// operation on a file.
const AnyObject, Files = "(any)", "(files)"

// The accesses of the calls that nobody describes, and of those that go to no store.
var (
	unknownAccess = &operation.Access{}
	noAccess      = &operation.Access{IsComplete: true}
)

// accessOf never returns nil.
func accessOf(command *journal.Command, op operation.Op) *operation.Access {
	model := op.Backend.Store().Model
	switch {
	case timeline.IsHandshake(command.Point):
	case op.Access != nil:
		return op.Access
	case command.Collection != "":
		return &operation.Access{Subject: command.Collection, Target: state.Safe(command.Collection), IsComplete: true}
	case model == faultspec.Topics, model == faultspec.Outside:
		if parts := strings.SplitN(command.Point, ".", 3); len(parts) == 3 {
			return &operation.Access{Subject: parts[2], Target: parts[0] + ":" + state.Safe(parts[2]), IsComplete: true}
		}
	case faultspec.Relayed(command.Point):
		return unknownAccess
	}
	return noAccess
}

// contested returns Touch.Uses.
func (s *step) contested() []operation.Use {
	switch {
	case s.Backend == faultspec.Files:
		return []operation.Use{{Object: Files, Writes: s.mayWrite()}}
	case !s.Access.IsComplete:
		return []operation.Use{{Object: AnyObject, Writes: s.mayWrite()}}
	case len(s.Access.Uses) == 0 && s.object != "":
		return []operation.Use{{Object: s.object, Writes: s.mayWrite()}}
	}
	return s.Access.Uses
}

// mayWrite returns Touch.MayWrite.
func (s *step) mayWrite() bool {
	switch {
	case s.changes, s.Has(operation.Writes), len(s.written()) > 0:
		return true
	case s.Access.IsComplete, s.Access.IsReadOnly, s.Access.Boundary != 0:
		return false
	}
	return !s.Has(operation.Reads)
}

// written lists the objects that the store names.
func (s *step) written() (objects []string) {
	for _, use := range s.Access.Uses {
		if use.Writes {
			objects = append(objects, use.Object)
		}
	}
	return objects
}

func (s *step) touches(object string) bool {
	isIt := func(use operation.Use) bool { return use.Object == object }
	return object != "" && (s.object == object || slices.ContainsFunc(s.Access.Uses, isIt))
}

// meets reports whether one of two calls touches what the other is about.
func (s *step) meets(other *step) bool { return s.touches(other.object) || other.touches(s.object) }
