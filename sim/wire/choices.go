package wire

import (
	"errors"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
)

// Choices select among behaviours that MongoDB allows for one command of a Link. The zero value is
// the mildest. Network connections get what an idle server does: SharedTime alone.
type Choices struct {
	// SharedTime gives the change events of one insertMany or deleteMany the same clusterTime, in
	// the versions that batch them.
	SharedTime bool
	// ShortBatches returns one document per batch of a find or aggregate, as if each were huge.
	ShortBatches bool
	// Interleave calls Surroundings.Between between the documents of an updateMany or deleteMany.
	Interleave bool
	// StopHalfway interrupts an updateMany or deleteMany after its first document (error 11601).
	StopHalfway bool
	// Possible, if set, is told of each choice that matters to the command, whether it was made or
	// not. It must not call the server.
	Possible func(Choice)
}

// Choice names a field of Choices.
type Choice string

// The choices that Choices.Possible reports.
const (
	SharedTime   Choice = "shared-time"
	ShortBatches Choice = "short-batches"
	Interleave   Choice = "interleave"
	StopHalfway  Choice = "stop-halfway"
)

func (r *request) choices() Choices {
	if around := r.connection.around; around != nil {
		return around.Choices
	}
	return Choices{SharedTime: true}
}

func (r *request) possible(choice Choice) {
	if tell := r.choices().Possible; tell != nil {
		tell(choice)
	}
}

// shortened is the size of a batch after the choices.
func (r *request) shortened(size int, single bool) int {
	if r.choices().ShortBatches && !single {
		return min(size, 1)
	}
	return size
}

// progress returns nil for a statement that is atomic and has a time of its own.
func (r *request) progress(q *mongosim.Request) *mongosim.Progress {
	switch c := r.choices(); {
	case r.transaction:
	case r.name == "insert" && r.inserts == nil:
		r.inserts = &mongosim.Progress{SharedTime: c.SharedTime}
		return r.inserts
	case r.name == "insert":
		r.possible(SharedTime)
		return r.inserts
	case q.Multi:
		return &mongosim.Progress{SharedTime: c.SharedTime, Yield: c.Interleave || c.StopHalfway}
	}
	return nil
}

// yielding runs a write to its end, or to where the choices interrupt it.
func (r *request) yielding(write func() error) error {
	for {
		if err := r.locked(write); !errors.Is(err, mongosim.ErrYield) {
			return err
		}
		if r.choices().StopHalfway {
			r.possible(StopHalfway)
			return &wholeError{refuse(codeInterrupted, "operation was interrupted")}
		}
		r.connection.around.Between()
	}
}

// wroteMany reports the choices of an updateMany or deleteMany that matched several documents.
func (r *request) wroteMany(kind store.Kind) {
	r.possible(Interleave)
	r.possible(StopHalfway)
	if kind == store.Delete {
		r.possible(SharedTime)
	}
}
