package wire

import (
	"errors"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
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
	// Possible, if set, is called with each choice that would affect the command, selected or not.
	// It must not call the server.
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
	if env := r.connection.env; env != nil {
		return env.Choices
	}
	return Choices{SharedTime: true}
}

func (r *request) reportChoice(choice Choice) {
	if report := r.choices().Possible; report != nil {
		report(choice)
	}
}

// chosenBatchSize applies Choices.ShortBatches to a batch size.
func (r *request) chosenBatchSize(size int, single bool) int {
	if r.choices().ShortBatches && !single {
		return min(size, 1)
	}
	return size
}

// progress returns nil for a statement that is atomic and gets its own clusterTime.
func (r *request) progress(q *mongosim.Request) *mongosim.Progress {
	switch c := r.choices(); {
	case r.transaction:
	case r.name == "insert" && r.inserts == nil:
		r.inserts = &mongosim.Progress{SharedTime: c.SharedTime}
		return r.inserts
	case r.name == "insert":
		r.reportChoice(SharedTime)
		return r.inserts
	case q.Multi:
		return &mongosim.Progress{SharedTime: c.SharedTime, Yield: c.Interleave || c.StopHalfway}
	}
	return nil
}

// runYielding runs a write until it completes or Choices.StopHalfway interrupts it.
func (r *request) runYielding(write func() error) error {
	for {
		if err := r.locked(write); !errors.Is(err, mongosim.ErrYield) {
			return err
		}
		if r.choices().StopHalfway {
			r.reportChoice(StopHalfway)
			return &commandError{refuse(codeInterrupted, "operation was interrupted")}
		}
		r.connection.env.Between()
	}
}

// reportMultiWriteChoices reports the choices of an updateMany or deleteMany that matched several
// documents.
func (r *request) reportMultiWriteChoices(kind store.Kind) {
	r.reportChoice(Interleave)
	r.reportChoice(StopHalfway)
	if kind == store.Delete {
		r.reportChoice(SharedTime)
	}
}
