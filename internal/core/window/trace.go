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
				call = add(data.Point, timeline.Command(data))
				call.Op = data.Operation()
				call.object = objectOf(data)
				open[event.Task] = call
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
		s.fetches = s.Backend == faultspec.Kafka && s.Has(operation.Reads) && reply.Documents > 0
		s.changes = s.changes || s.mayChange()
	}
}

// redisRead matches the commands that change nothing, which that backend does not say.
var redisRead = regexp.MustCompile(`^([hm]{0,2}get(all)?|h?exists|p?ttl|type|time|keys|info|script|watch|unwatch|multi|xread|xinfo|xpending|lindex|` +
	`.*(len|card|count|score|rank|members?|scan)|[lxz](rev)?range.*)$`)

func (s *step) isRead() bool {
	if s.Backend == faultspec.Redis {
		return !s.mayChange()
	}
	return s.Has(operation.Reads) && !s.Has(operation.Writes) && !s.changes
}

func (s *step) mayChange() bool {
	switch {
	case timeline.IsHandshake(s.Point):
		return false
	case s.Backend == faultspec.Mongo, s.Backend == faultspec.Engine: // the journal has their writes
		return false
	case s.Backend == faultspec.HTTP:
		return !strings.HasPrefix(s.text, http.MethodGet)
	case s.Backend == faultspec.Redis:
		return strings.HasPrefix(s.Verb, "zrem") || !redisRead.MatchString(s.Verb)
	}
	return s.MayChange()
}

func objectOf(command *journal.Command) string {
	switch words := strings.Fields(command.Name); faultspec.BackendOf(command.Point) {
	case faultspec.Redis:
		if len(words) > 1 && !strings.HasPrefix(words[0], "EVAL") {
			return words[1]
		}
	case faultspec.Postgres, faultspec.Kafka, faultspec.SMTP:
		if parts := strings.SplitN(command.Point, ".", 3); len(parts) == 3 {
			return parts[2]
		}
	}
	return command.Collection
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

// discountPolls finds the commands of Redis that have changed nothing: those with an empty result,
// from a line that has a result at other times, or that repeats them word for word.
func (t *Trace) discountPolls() {
	const minPolls = 4
	commands := filter(t.steps, func(s *step) bool { return s.Backend == faultspec.Redis && s.changes })
	fruitful, repeats := map[string]bool{}, map[string]int{}
	for _, s := range commands {
		repeats[s.text]++
		if !s.isEmpty() {
			fruitful[s.site()] = true
		}
	}
	for _, s := range commands {
		isPoll := s.isEmpty() && (repeats[s.text] >= minPolls || fruitful[s.site()])
		s.changes = !isPoll && s.result != "QUEUED"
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

// isEmpty is for a command of Redis.
func (s *step) isEmpty() bool {
	result, _, _ := strings.Cut(s.result, " ")
	return slices.Contains([]string{"nil", "0", "[]", `""`}, result)
}

// nameCommits describes each commit by the writes of its transaction.
func (t *Trace) nameCommits() {
	pending := map[uint64][]*step{} // by goroutine
	for _, s := range t.steps {
		switch {
		case s.isCommit():
			s.commits(pending[s.goroutine])
			delete(pending, s.goroutine)
		case s.dropsWrites():
			delete(pending, s.goroutine)
		default:
			if !s.changes && (s.mayWrite() || s.result == "QUEUED") {
				pending[s.goroutine] = append(pending[s.goroutine], s)
			}
		}
	}
}

func (s *step) isCommit() bool {
	return slices.Contains([]string{"commit", "commitTransaction", "exec"}, s.Verb)
}

// dropsWrites reports whether the session has no uncommitted write after the call.
func (s *step) dropsWrites() bool {
	return slices.Contains([]string{"begin", "rollback", "abortTransaction", "multi"}, s.Verb)
}

func (s *step) commits(writes []*step) {
	var objects []string
	for _, write := range writes {
		if !slices.Contains(objects, write.object) {
			objects = append(objects, write.object)
		}
	}
	if len(writes) > 0 {
		s.text = "commit of " + writes[0].text
		s.object = objects[0]
	}
	if len(objects) > 1 {
		s.text = "commit to " + strings.Join(objects, ", ") + ": " + writes[0].text
	}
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
