// Package history has the plain data that a run on real processes leaves: who did what and when,
// and the documents and calls in the end. Its terms fit any queue. Package queue learns from that
// data, and package check judges it.
package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Publisher is the name of the process that publishes. All others are workers.
const Publisher = "publisher"

// HandlerVariable is the environment variable with the address to which a service's handlers may
// post their events.
const HandlerVariable = "FENCEPOST_HANDLER_URL"

// The names of two steps that have no collection and no host.
const (
	HandlerCall = "POST " + HandlerVariable
	Commit      = "commitTransaction"
)

// Restart is a fault of real runs only: a graceful shutdown and restart, as in a deployment.
const Restart faults.Kind = "restart"

// StepKind says what a Step is.
type StepKind int

// The kinds of step.
const (
	Command      StepKind = iota // to a store
	Call                         // to an outside service, or to HandlerVariable
	HandlerStart                 // comes before the first call or write of a handler
	Injection                    // of a fault
	Output                       // a line of a process
	Remark                       // such as the start or the exit of a process
)

// Step is one entry of a trace.
type Step struct {
	At          time.Duration
	Process     string
	Incarnation int
	Kind        StepKind
	// Name is the injection point of a command or a call, and otherwise the text.
	Name string
	// Result says what came of a command or a call.
	Result string
	// Writes holds for a write, and for a call that is no read. Changes says that it has had an
	// effect, and Creates that the effect is a new document.
	Writes, Changes, Creates bool
	// Collection, ID and Fields belong to a command. ID is empty unless the command or its reply
	// names one document. Fields has the top-level fields that an update removes or gives a value.
	Collection, ID string
	Fields         []string
	// Request is the signature of a request to Redis or PostgreSQL, and otherwise empty. Such a
	// step may change several sources, of which Collection is the queue's, if there is one.
	// MayHoldLocks says that its transaction has begun with an earlier request.
	Request      string
	MayHoldLocks bool
	// Target is the ID of the only record that the command can change, as its store has it, or nil.
	Target any
	// Changed has the records that the store says the command has changed.
	Changed []Change
	// Shape is the content of a call without its numbers and IDs.
	Shape string
	// IsBackground says that the step is not due to a job, since idle workers take it too.
	IsBackground bool
	// HasKey holds for a call that can conflict with a running request of its idempotency key.
	HasKey bool
	// IsRejected says that the server of a call has answered with a status of 400 or more.
	// ReusesKey says that the cause is its idempotency key, which another call has had.
	IsRejected, ReusesKey bool

	// Deletes holds for a command that deletes, and Fails for one whose reply is an error.
	Deletes, Fails bool
	// IsWide holds for a command that may change other collections than its own.
	IsWide bool
	// InTransaction holds for a command whose change lasts only if a Commit follows.
	InTransaction bool
	// IsOwn says that a worker has sent the command to a collection outside its queue.
	IsOwn bool
}

// RecordID identifies a record of a store. Source is its collection.
type RecordID struct{ Source, Key string }

// Change is what one step has done to one record.
type Change struct {
	RecordID
	// Fields has the top-level fields that have got another value, or lost theirs.
	Fields           []string
	Creates, Deletes bool
	// Transitions has the fields that have gone from one word to another, as in "status=paid".
	Transitions []string
	// Moves has the sign of the change of each number.
	Moves map[string]int
	// IsElement is that of the record.
	IsElement bool
	// Shape and Values describe a created record: its fields with their constant words, and the
	// values that may be the key of another record.
	Shape  string
	Values []string
}

// IsWork reports whether a worker has moved a job on with the step: by a change, or by a call.
func (s *Step) IsWork() bool {
	return !s.IsBackground && s.Process != Publisher && (s.Changes || (s.Kind == Call && s.Writes))
}

// Sources names the collections that the step writes.
func (s *Step) Sources() (sources []string) {
	if s.Collection != "" {
		sources = append(sources, s.Collection)
	}
	for _, c := range s.Changed {
		if s.Request != "" && !slices.Contains(sources, c.Source) {
			sources = append(sources, c.Source)
		}
	}
	return sources
}

// Actor identifies the operating-system process of the step.
func (s *Step) Actor() string { return fmt.Sprint(s.Process, " ", s.Incarnation) }

// IsBy reports whether both steps are of one operating-system process.
func (s *Step) IsBy(other *Step) bool {
	return s.Process == other.Process && s.Incarnation == other.Incarnation
}

// Trace has the steps of a trial in their order.
type Trace []Step

// Count returns the number of steps of a kind.
func (t Trace) Count(kind StepKind) (n int) {
	for i := range t {
		if t[i].Kind == kind {
			n++
		}
	}
	return n
}

// Work returns the steps with which workers have moved a job on.
func (t Trace) Work() (work Trace) {
	for _, step := range t {
		if step.IsWork() {
			work = append(work, step)
		}
	}
	return work
}

// CountOf returns the number of steps with a name.
func (t Trace) CountOf(name string) (n int) {
	for i := range t {
		if t[i].Name == name {
			n++
		}
	}
	return n
}

// FirstFault returns the index of the first injection, or -1.
func (t Trace) FirstFault() int {
	return slices.IndexFunc(t, func(s Step) bool { return s.Kind == Injection })
}

// maxTimeline is the number of lines in a timeline. A longer one loses its middle.
const maxTimeline = 80

// Timeline has a line for each step from the first job or fault on, without secrets and control
// characters. It leaves out the background. A command that keeps failing, as the claim of a
// taken lock does, is shown once, and so is a line of output that differs only in its numbers.
func (t Trace) Timeline() string {
	t = t[max(0, slices.IndexFunc(t, func(s Step) bool { return s.Process == Publisher || s.Kind == Injection })):]
	var lines []string
	shown := map[string]bool{} // since the last fault
	for _, step := range t {
		if step.IsBackground {
			continue
		}
		if step.Fails || step.Kind == Output {
			key := step.Name + ": " + step.Result
			if step.Kind == Output {
				key = state.General(key)
			}
			if shown[key] {
				continue
			}
			shown[key] = true
		} else if step.Kind == Injection {
			clear(shown)
		}
		text := step.Name
		switch step.Kind {
		case Command, Call:
			text = strings.TrimSuffix(text+": "+step.Result, ": ")
		case Injection:
			text = "✗ FAULT: " + text
		case Output:
			text = "| " + text
		}
		text = inert.Text(clip.To(redact.Text(text), 160))
		lines = append(lines, fmt.Sprintf("%8.3f s  %-9s  %s\n", (step.At-t[0].At).Seconds(), step.Process, text))
	}
	if cut := len(lines) - maxTimeline; cut > 0 {
		lines = slices.Replace(lines, maxTimeline/2, maxTimeline/2+cut, fmt.Sprintf("%12s(%d more steps)\n", "", cut))
	}
	return strings.Join(lines, "")
}

// AdviceOnFailure is for a handler that fails without a fault. It has the last line that a process
// has printed.
func (t Trace) AdviceOnFailure() string {
	const advice = "If the handler needs more of an answer than an id, give --mock HOST=URL"
	for _, step := range slices.Backward(t) {
		if step.Kind == Output {
			return step.Process + " has printed: " + inert.Text(clip.To(redact.Text(step.Name), 160)) + ". " + advice
		}
	}
	return advice
}

// Restarting names a worker that has been restarted ten times, or returns "".
func (t Trace) Restarting() string {
	const restarts = 10
	first := map[string]int{}
	for _, step := range t {
		if first[step.Process] == 0 {
			first[step.Process] = step.Incarnation
		}
		if step.Process != Publisher && step.Incarnation-first[step.Process] >= restarts {
			return step.Process
		}
	}
	return ""
}

// Retried returns the first step of a job that has been attempted twice in the same way, or nil. A
// job that goes through stages takes other steps after each claim. The store must know that step.
func (t Trace) Retried() *Step {
	work := t.Work()
	if len(work) == 0 || len(work[0].Changed) == 0 {
		return nil
	}
	first := &work[0]
	var attempts [][]string
	for _, step := range work {
		if step.Name == first.Name && step.ID == first.ID && step.Kind == Command {
			attempts = append(attempts, nil)
		} else if last := len(attempts) - 1; last >= 0 && !slices.Contains(attempts[last], step.Name) {
			attempts[last] = append(attempts[last], step.Name)
		}
	}
	for i := 1; i < len(attempts); i++ {
		if len(attempts[i]) > 0 && slices.Equal(attempts[i], attempts[i-1]) {
			return first
		}
	}
	return nil
}

// Takeover returns how long the job of the first fault's worker has waited for another process, or
// zero. It counts from that worker's last change of the record that is taken. takes says which
// steps can take a job.
func (t Trace) Takeover(takes func(*Step) bool) time.Duration {
	fault := t.FirstFault()
	if fault < 0 {
		return 0
	}
	for _, next := range t[fault:].Work() {
		if next.IsBy(&t[fault]) || !takes(&next) {
			continue
		}
		isTaken := func(c Change) bool {
			return slices.ContainsFunc(next.Changed, func(taken Change) bool { return taken.RecordID == c.RecordID })
		}
		since := t[fault].At
		for _, step := range t[:fault].Work() {
			if slices.ContainsFunc(step.Changed, isTaken) {
				since = step.At
			}
		}
		return next.At - since
	}
	return 0
}

// FirstRefusal returns the index of the first call that was refused because of its idempotency
// key, or -1.
func (t Trace) FirstRefusal() int {
	return slices.IndexFunc(t, func(s Step) bool { return s.ReusesKey })
}
