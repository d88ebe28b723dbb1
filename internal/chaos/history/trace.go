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
	Command      StepKind = iota // to MongoDB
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
	// IsStale says that a holder sent the command after another worker had taken its job.
	IsStale bool
	// IsRejected says that the server of a call has answered with a status of 400 or more.
	// ReusesKey says that the cause is its idempotency key, which another call has had.
	IsRejected, ReusesKey bool

	// Deletes holds for a command that deletes, and Fails for one whose reply is an error.
	Deletes, Fails bool
	// InTransaction holds for a command whose change lasts only if a Commit follows.
	InTransaction bool
	// IsOwn says that a worker has sent the command to a collection outside its queue.
	IsOwn bool
}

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

// FirstFault returns the index of the first injection, or -1.
func (t Trace) FirstFault() int {
	return slices.IndexFunc(t, func(s Step) bool { return s.Kind == Injection })
}

// maxTimeline is the number of lines in a timeline. A longer one loses its middle.
const maxTimeline = 80

// Timeline has a line for each step from the first job or fault on, without secrets and control
// characters. A command that keeps failing, as the claim of a taken lock does, is shown once.
func (t Trace) Timeline() string {
	t = t[max(0, slices.IndexFunc(t, func(s Step) bool { return s.Process == Publisher || s.Kind == Injection })):]
	var lines []string
	type failure struct{ process, name, result string }
	shown := map[failure]bool{} // since the last step of another kind
	for _, step := range t {
		if key := (failure{step.Process, step.Name, step.Result}); step.Fails {
			if shown[key] {
				continue
			}
			shown[key] = true
		} else if step.Kind != Output {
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

// LastOutput returns the last line that a process has printed, with its name, or "".
func (t Trace) LastOutput() string {
	for _, step := range slices.Backward(t) {
		if step.Kind == Output {
			return step.Process + " has printed: " + inert.Text(clip.To(redact.Text(step.Name), 160))
		}
	}
	return ""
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

// IsLooping reports whether the workers' first change has been repeated so often, on the same
// document, that its job will hardly ever end.
func (t Trace) IsLooping() bool {
	const repeats = 25
	first := slices.IndexFunc(t, func(s Step) bool { return s.Changes && s.Process != Publisher })
	if first < 0 || t[first].ID == "" {
		return false
	}
	count := 0
	for _, step := range t[first:] {
		if step.Changes && step.Name == t[first].Name && step.ID == t[first].ID {
			count++
		}
	}
	return count >= repeats
}

// FirstRefusal returns the index of the first call that was refused because of its idempotency
// key, or -1.
func (t Trace) FirstRefusal() int {
	return slices.IndexFunc(t, func(s Step) bool { return s.ReusesKey })
}
