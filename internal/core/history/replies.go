package history

// What the client of an application is told.

import (
	"cmp"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// Reply is an answer by HTTP. Its Status is 0 if there is none.
type Reply struct {
	Status          int
	Header, Trailer map[string][]string
	Body            string
	// Cut is the error that has ended Body early, or nil.
	Cut error
}

// Replies has the answer to each request of a run.
type Replies map[Place]Reply

// Timetable has the time of a run at which each request is sent, and at which the Setup begins.
type Timetable map[Place]time.Duration

// Some places of a Timetable belong to no request. Setup stands for the user's setup, and
// Afterwards has for how long the run goes on after its workload. Eviction has the time of the read
// before which the caches are emptied.
var (
	Setup      = Place{Step: -1}
	Afterwards = Place{Step: -2}
	Eviction   = Place{Step: -3}
)

// Experiment is a control run of an application. It sends each request once and in order, and
// changes only the time of the requests, restarts idle programs, or fails one write.
type Experiment struct {
	Timetable Timetable
	Faults    []faults.Fault
	// IsReplay says that it instead has the scene and the faults of the run that asks for it.
	IsReplay bool
}

// Place identifies a request of a flow in every run. A step has its index, and no Read. A read has
// the index of the step before it, or -1, and its number among the reads since then, from 1.
type Place struct{ Step, Read int }

// IsRead reports whether the request is no step.
func (p Place) IsRead() bool { return p.Read > 0 }

// Compare orders requests as the flow makes them.
func (p Place) Compare(other Place) int { return cmp.Or(p.Step-other.Step, p.Read-other.Read) }

// Before reports whether the flow makes this request first.
func (p Place) Before(other Place) bool { return p.Compare(other) < 0 }

func (p Place) String() string {
	if p.IsRead() {
		return fmt.Sprintf("read-%d-after-step-%d", p.Read, p.Step+1)
	}
	return fmt.Sprint("step-", p.Step+1)
}
