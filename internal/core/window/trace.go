package window

// The steps of a run, each with the goroutine and the code behind it.

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// step is a call, or a report such as "has done job-1". A report has no point and no goroutine.
type step struct {
	search.Visit
	operation.Op
	life      int
	task      int
	goroutine uint64
	// lines are those of the user's code, from the innermost.
	lines []finding.Source
	text  string
	// object is the table, the collection or the key.
	object string
	// issued and applied are indexes of the journal. applied is 0 if no server has run the call.
	issued, applied int
	issuedAt        time.Duration
	result, failure string
	// isDeclined says that an outside host has refused the call, as the scene intends.
	isDeclined bool
	// changes says that it has had an effect which others can see.
	changes bool
	// fetches says that it has brought records from a broker.
	fetches bool
	// documents counts the rows that it has read or written.
	documents int64
}

func (s *step) isReport() bool { return s.Point == "" }

// isDelegated reports whether a client has sent the call from a goroutine of its own, as those of
// Kafka do. Any goroutine of the process may have asked for it.
func (s *step) isDelegated() bool { return len(s.lines) == 0 && faultspec.Relayed(s.Point) }

// site is the same for the steps that do the same thing, in any run.
func (s *step) site() string {
	switch {
	case s.isReport():
		return finding.Pattern(s.text)
	case s.Backend == faultspec.Network: // which tells one status of an answer from another
		return s.Point + status.FindString(s.text)
	}
	return fmt.Sprint(s.Point, s.lines)
}

var status = regexp.MustCompile(`HTTP/1\.[01] \d+`)

// Trace is a run with its steps.
type Trace struct {
	Outcome *finding.Outcome
	steps   []*step
	// lives counts the incarnations of each process.
	lives map[string]int
	// callers has that of each call, by the index of its event.
	callers map[int]world.Caller
}

// TraceOf runs a plan.
func TraceOf(subject finding.Subject, plan faults.Plan, seed uint64) (*Trace, error) {
	callers := map[int]world.Caller{}
	outcome, err := subject.Run(plan, seed, world.Hooks{Calling: func(event int, by world.Caller) { callers[event] = by }})
	if err != nil {
		return nil, err
	}
	t := &Trace{Outcome: outcome, callers: callers}
	if outcome.Journal != nil {
		t.read(outcome.Journal)
		t.addCallers()
		t.discountPolls()
		t.discountControlFrames()
		t.nameCommits()
	}
	return t, nil
}

func (t *Trace) read(j *journal.Journal) {
	t.lives = map[string]int{}
	visits := map[search.Visit]int{}
	open := map[int]*step{} // by task
	for i := range j.Events {
		event := &j.Events[i]
		add := func(point, text string) *step {
			s := &step{life: t.lives[j.ProcessName(event.Process)], task: event.Task, text: text, issued: i, issuedAt: event.Time}
			s.Visit = search.Visit{Process: j.ProcessName(event.Process), Point: point}
			s.Access = noAccess
			visits[s.Visit]++
			s.Occurrence = visits[s.Visit]
			t.steps = append(t.steps, s)
			return s
		}
		call := open[event.Task]
		switch data := event.Data.(type) {
		case *journal.Life:
			t.lives[j.ProcessName(event.Process)] = data.Number
		case *journal.Command:
			if data.Point != "" {
				text := timeline.Command(data)
				if data.Collection != "" && faultspec.BackendOf(data.Point) == faultspec.Engine { // no line of the user's tells its commands apart
					text += " (" + data.Point + ")"
				}
				call = add(data.Point, text)
				call.Op = data.Operation()
				call.Access = accessOf(data, call.Op)
				call.object = call.Access.Subject
				open[event.Task] = call
				if call.IsEmbedded() && call.Has(operation.Commits) { // its process may die before the reply
					call.replied(journal.Applied, &journal.Reply{Documents: 1}, i)
				}
			}
		case *journal.Reply:
			if call != nil {
				call.replied(event.Kind, data, i)
			}
		case journal.Changer:
			if call != nil {
				call.changes = true
			}
		case *journal.Remark:
			if call != nil && faultspec.Relayed(call.Point) {
				call.result = data.Text
			} else if event.Task != 0 && call == nil {
				report := add("", strings.TrimLeft(data.Text, "▶■● "))
				report.applied = i
				report.changes = true
			}
		}
	}
}

func (s *step) replied(kind journal.Kind, reply *journal.Reply, event int) {
	switch {
	case reply.Error != "":
		s.failure = reply.Error
		s.isDeclined = reply.Error == backend.Declined
	case kind != journal.Applied:
	case s.Backend == faultspec.HTTP && reply.Documents >= http.StatusBadRequest:
		s.failure = fmt.Sprint("status ", reply.Documents)
		s.isDeclined = reply.Documents == http.StatusServiceUnavailable
	default:
		s.applied = event
		s.documents = reply.Documents
		s.fetches = s.Backend.Is(faultspec.Topics) && s.Has(operation.Reads) && reply.Documents > 0
		s.changes = s.changes || s.mayChange()
	}
}

func (s *step) isRead() bool {
	if s.Backend.Is(faultspec.Keys) {
		return !s.mayChange()
	}
	return (s.Has(operation.Reads) || len(s.Access.Uses) > 0) && !s.mayWrite() && s.Access.Boundary == 0
}

func (s *step) mayChange() bool {
	switch {
	case timeline.IsHandshake(s.Point):
		return false
	case s.Backend == faultspec.Mongo, s.Backend == faultspec.Engine: // the journal has their writes
		return false
	case s.Backend == faultspec.HTTP:
		return !strings.HasPrefix(s.text, http.MethodGet)
	case s.Access.IsReadOnly:
		return false
	}
	return s.MayChange()
}

func (t *Trace) addCallers() {
	known := map[digest.Sum][]finding.Source{} // most calls share their stack
	for _, s := range t.steps {
		by := t.callers[s.issued]
		var sum digest.Sum
		for _, pc := range by.Stack {
			sum = sum.Numbers(int64(pc))
		}
		if _, ok := known[sum]; !ok {
			known[sum] = finding.UserLines(by.Stack)
		}
		s.goroutine = by.Goroutine
		s.lines = known[sum]
	}
}

// discountPolls finds the commands on keys that have changed nothing: those with an empty result,
// from a line that has a result at other times, or that repeats them word for word.
func (t *Trace) discountPolls() {
	const minPolls = 4
	commands := filter(t.steps, func(s *step) bool { return s.Backend.Is(faultspec.Keys) && s.changes })
	fruitful, repeats := map[string]bool{}, map[string]int{}
	for _, s := range commands {
		repeats[s.text]++
		if !s.Access.IsEmpty {
			fruitful[s.site()] = true
		}
	}
	for _, s := range commands {
		isPoll := s.Access.IsEmpty && (repeats[s.text] >= minPolls || fruitful[s.site()])
		s.changes = !isPoll && !s.Access.IsQueued
	}
}

// discountControlFrames keeps a connection's own packets from being taken for an answer.
func (t *Trace) discountControlFrames() {
	for _, s := range t.steps {
		s.changes = s.changes && !s.isControlFrame()
	}
}

func (s *step) isControlFrame() bool {
	return s.Backend == faultspec.Network && strings.Contains(s.text, faultspec.ControlFrames)
}

func filter(steps []*step, keep func(*step) bool) (kept []*step) {
	for _, s := range steps {
		if keep(s) {
			kept = append(kept, s)
		}
	}
	return kept
}

// first and last return nil if no step matches.
func first(steps []*step, matches func(*step) bool) *step {
	if i := slices.IndexFunc(steps, matches); i >= 0 {
		return steps[i]
	}
	return nil
}

func last(steps []*step, matches func(*step) bool) *step {
	for _, s := range slices.Backward(steps) {
		if matches(s) {
			return s
		}
	}
	return nil
}

func changes(s *step) bool { return s.changes }
