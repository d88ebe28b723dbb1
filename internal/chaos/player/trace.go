package player

// The trace of a trial says who did what, and when, in terms that fit any queue. The life of a job
// is learned from it, the guarantees are judged by it, and it is the timeline that the user reads.

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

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

	deletes   bool
	isRoutine bool // idle workers make that call too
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
// characters.
func (t Trace) Timeline() string {
	t = t[max(0, slices.IndexFunc(t, func(s Step) bool { return s.Process == publisher || s.Kind == Injection })):]
	var lines []string
	for _, step := range t {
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

// maxOutput bounds the lines that a trace keeps of its processes' output.
const maxOutput = 200

// trace adds a step of a process, unless the run is no bench.
func (l *incarnation) trace(step Step) {
	if l.run.trial.Load() == nil {
		return
	}
	r := l.run.record
	r.mu.Lock()
	defer r.mu.Unlock()
	if step.Kind == Output {
		r.outputLines++
		if r.outputLines > maxOutput {
			return
		}
	}
	step.At = r.now()
	if step.Kind != Output && !step.isRoutine && (step.Kind != Command || step.Changes) {
		r.steppedAt = step.At
	}
	step.Process = l.name
	step.Incarnation = l.number
	r.trace = append(r.trace, step)
}

func (l *incarnation) remark(text string) { l.trace(Step{Kind: Remark, Name: text}) }

func (r *record) traceSoFar() Trace {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.trace)
}

// commandStep describes a command before it is sent.
func (r *record) commandStep(point string, body bson.D) *Step {
	command := commandOf(body)
	step := &Step{
		Kind: Command, Name: point, Collection: state.Safe(r.collectionOf(body)), Creates: command.Kind == store.Insert,
		Writes:  slices.Contains(writeCommands, body[0].Key) || point == commitCommand || outputStage(body) != nil,
		deletes: command.Kind == store.Delete || document.Get(body, "remove") == true,
	}
	if _, isOperator := document.Get(command.Filter, "_id").(bson.D); !isOperator && document.Has(command.Filter, "_id") {
		step.ID = fmt.Sprint(document.Get(command.Filter, "_id"))
	}
	if inserted, _ := document.Get(body, "documents").(bson.A); step.Creates && len(inserted) == 1 && document.Has(command.Documents[0], "_id") {
		step.ID = fmt.Sprint(document.Get(command.Documents[0], "_id"))
	}
	does := traitsOf(command)
	for trait := range does {
		verb, field, _ := strings.Cut(trait, ":")
		if !step.Creates && (verb == "unset" || (verb == "set" && !does["null:"+field] && !strings.Contains(field, "="))) {
			top, _, _ := strings.Cut(field, ".")
			step.Fields = append(step.Fields, top)
		}
	}
	return step
}

// complete adds what a reply says. reply is nil if there was none.
func (s *Step) complete(reply bson.D) {
	answer, problem := answerOf(s.Name, reply)
	last, _ := document.Get(reply, "lastErrorObject").(bson.D)
	s.Creates = s.Creates || document.Has(reply, "upserted") || document.Has(last, "upserted")
	isUnchanged := document.Has(reply, "nModified") && !document.Has(reply, "nInserted") && !s.Creates &&
		document.Integer(document.Get(reply, "nModified")) == 0
	if document.Has(answer.Document, "_id") {
		s.ID = fmt.Sprint(document.Get(answer.Document, "_id"))
	}
	switch {
	case reply == nil:
		s.Result = "no reply"
	case problem != "":
		s.Result = problem
	case !s.Writes:
	case answer.Documents == 0 && (document.Has(reply, "n") || last != nil || document.Has(reply, "nMatched")):
		s.Result = "matches nothing"
	case isUnchanged:
		s.Result = "changes nothing"
	default:
		s.Changes = true
	}
}

// outputWriter adds each line of a process's output to the trace.
type outputWriter struct {
	*incarnation
	pending []byte
}

// maxLine bounds a line that has no end yet. It is far longer than a timeline shows, so that a
// secret is masked before it is cut.
const maxLine = 16 << 10

func (l *incarnation) output() io.Writer { return &outputWriter{incarnation: l} }

func (w *outputWriter) Write(text []byte) (int, error) {
	if !w.opaque || w.run.trial.Load() == nil {
		return len(text), nil
	}
	for part := range bytes.Lines(text) {
		w.pending = append(w.pending, part[:min(len(part), maxLine-len(w.pending))]...)
		if !bytes.HasSuffix(part, []byte("\n")) {
			continue
		}
		if line := strings.TrimRight(string(w.pending), "\r\n\t "); line != "" {
			w.trace(Step{Kind: Output, Name: redact.Log(line, w.run.options.URI)})
		}
		w.pending = w.pending[:0]
	}
	return len(text), nil
}
