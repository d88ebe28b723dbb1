package crashtable

// Which injection points of the fault-free run belong to a window. The code under test is a black
// box, so its calls are told apart by when they happen, and by the stack that makes them.

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Shape says how the calls of a span relate to its window.
type Shape int

// The shapes.
const (
	// Leading calls lead up to the end of the span, as a claim leads to the handler.
	Leading Shape = iota
	// During calls run in the background, as heartbeats do.
	During
	// Trailing calls follow from the start of the span, as an acknowledgement follows the handler.
	Trailing
	// Starting calls are the first of a process. Each is a step of its own, and may fail.
	Starting
	// Serving calls are made for one request, however long after it has arrived.
	Serving
	// Working calls are all that a process makes for a request, with the polls that fetch it.
	Working
	// Idle calls happen without any work. They belong to no window.
	Idle
)

// Span is a stretch of the fault-free run in which a process is in a window.
type Span struct {
	Window   string
	Shape    Shape
	Process  string
	From, To Moment
	Effort   Effort
	// Repeats says that the calls which another row has had get only an error, or a race.
	Repeats bool
	// Batches says that such a call may stand for several requests, so a crash follows each write.
	Batches bool
	// Later leaves the span to Planner.Thorough, which tells its calls apart only by what they do.
	Later bool
	// Hold is for how long a Held span holds each call that Touches selects.
	Hold    time.Duration
	Touches func(object string) bool
	// Syncs get that hold too. OutlastsLeases adds longer holds.
	Syncs          []history.Sync
	OutlastsLeases bool
}

// Effort says which faults a span gets.
type Effort int

// The efforts.
const (
	// Thorough spans get a fault of every column.
	Thorough Effort = iota
	// Racing spans also have each call stalled briefly, which lets a rival overtake it there.
	Racing
	// FewCalls spans repeat the calls of another window in a new state. Only the two calls that are
	// closest to that state get faults, and only those of a single call.
	FewCalls
	// NoCalls spans leave their calls to a longer span of the same window.
	NoCalls
	// OnlyLatency spans are too long for any fault whose run has to outlast it.
	OnlyLatency
	// EveryStep is for a start that may migrate a schema. Its process crashes after each write.
	EveryStep
	// Held spans have each call held that touches the data of a rival.
	Held
	// HangUps spans have each call held while the client hangs up.
	HangUps
	// Deploys spans have a deploy begin at each call. KillingDeploys also crash the caller there.
	Deploys
	KillingDeploys
	// HeldJobs spans have a job held between its read and its claim, until a poll has had its turn.
	HeldJobs
	// LastTry spans have a request broken off between its changes. Its client does not try again.
	LastTry
	// PowerLoss spans end with one, if they leave a plain file unsynced.
	PowerLoss
)

const (
	// burst is the time within which calls count as one step. Calls take no virtual time.
	burst = 20 * time.Millisecond
	// maxCalls bounds the calls of one span that get faults.
	maxCalls = 5
	fewCalls = 2
	// maxStartingCalls is larger, since a start takes many steps, and most of its runs are short.
	maxStartingCalls = 16
	maxServingCalls  = 8
	// maxStartingSteps also counts the repetitions of a call.
	maxStartingSteps = 32
)

// isStep reports whether the span has the work of a step, and gives it every fault.
func (s Span) isStep() bool { return s.Shape == Working && s.Effort == Thorough }

func (s Span) maxCalls() int {
	switch {
	case s.Shape == Working, s.Effort == EveryStep:
		return math.MaxInt
	case s.Shape == Starting:
		return maxStartingCalls
	case s.Shape == Serving:
		return maxServingCalls
	case s.Effort == FewCalls:
		return fewCalls
	case s.Effort == NoCalls, s.Effort == OnlyLatency:
		return 0
	}
	return maxCalls
}

// isUnique reports whether a span needs faults even at the calls that its window has had. A rival's
// same call has another result, and the renewals of another holder may have other code behind them.
func (s Span) isUnique() bool {
	return s.Shape == Serving || (s.Shape == During && s.Effort == Thorough)
}

// call is a site with the moment of its reply.
type call struct {
	search.Site
	answered Moment
	key      callKey
}

// callKey is the same for the calls that do the same thing.
type callKey struct {
	point, command string
	code           digest.Sum
}

// callsOf leaves out the operations on files.
func callsOf(j *journal.Journal, sites []search.Site) []call {
	return slices.DeleteFunc(allCallsOf(j, sites), func(c call) bool { return c.Of(faultspec.Files) })
}

func allCallsOf(j *journal.Journal, sites []search.Site) []call {
	answers := map[int][]Moment{} // by task
	for i := range j.Events {
		if event := &j.Events[i]; event.Kind == journal.Answered {
			answers[event.Task] = append(answers[event.Task], Moment{Event: i, Time: event.Time})
		}
	}
	var calls []call
	for _, s := range sites {
		if !s.Call {
			continue
		}
		c := call{Site: s, answered: Moment{Event: s.Event, Time: s.Time}, key: callKeyOf(j, s)}
		if i := slices.IndexFunc(answers[s.Task], func(m Moment) bool { return m.Event > s.Event }); i >= 0 {
			c.answered = answers[s.Task][i]
		}
		calls = append(calls, c)
	}
	return calls
}

// callKeyOf takes the site of a call in the journal.
func callKeyOf(j *journal.Journal, s search.Site) callKey {
	key := callKey{point: s.Point, code: s.Code}
	if faultspec.Relayed(s.Point) { // a client that pipelines sends all commands from one stack
		key.command = commandOf(j.Events[s.Event].Data.(*journal.Command).Name)
	}
	return key
}

// commandOf returns the first two words of a command, without the numbers in the name of a key.
func commandOf(text string) string {
	verb, rest, _ := strings.Cut(text, " ")
	object, _, _ := strings.Cut(rest, " ")
	if verb == "EVALSHA" {
		return object
	}
	return verb + " " + finding.Pattern(object)
}

func (s Span) contains(c call) bool {
	event := c.Event
	if s.Shape == Leading || s.Shape == Working { // a blocking read is sent long before its work arrives
		event = c.answered.Event
	}
	return s.From.Event < event && event <= s.To.Event
}

// adjoins reports whether a call is part of the step at which the span begins or ends.
func (s Span) adjoins(c call) bool {
	if s.Shape == Leading {
		return s.To.Time-c.answered.Time < burst
	}
	return c.Time-s.From.Time < burst
}

// chooser picks the calls of each span. What it learns of a call holds in every scene.
type chooser struct {
	subject *Subject
	idle    map[callKey]bool
	windows map[callKey][]string // in which a call was chosen
	shapes  map[callKey]Shape    // Leading or Trailing, once a call was chosen as that
}

func newChooser(subject *Subject) *chooser {
	return &chooser{subject: subject, idle: map[callKey]bool{}, windows: map[callKey][]string{}, shapes: map[callKey]Shape{}}
}

// notePolls remembers the calls that a scene makes without any work.
func (c *chooser) notePolls(calls []call, spans []Span) {
	for _, span := range spans {
		for _, one := range calls {
			if span.Shape == Idle && span.contains(one) {
				c.idle[one.key] = true
			}
		}
	}
}

// choose returns the calls of a span that its window has not had yet, in the order of the run.
func (c *chooser) choose(span Span, calls []call) []call {
	candidates := slices.DeleteFunc(slices.Clone(calls), func(one call) bool { return !c.belongs(span, one) })
	if span.Shape == Working {
		candidates = c.withoutIdlePolls(candidates)
	}
	if span.Shape == Leading {
		slices.Reverse(candidates)
	}
	slices.SortStableFunc(candidates, func(a, b call) int { return c.rank(span, a) - c.rank(span, b) })
	var chosen, repeated []call
	for _, one := range candidates {
		switch {
		case slices.ContainsFunc(chosen, func(other call) bool { return other.key == one.key }):
			// Of several fetches in a row, any may be the one that has got the work.
			if span.Shape == Leading && one.Process == span.Process && span.adjoins(one) && !one.Of(faultspec.Network) {
				repeated = append(repeated, one)
			}
		case span.isUnique(), !slices.Contains(c.windows[one.key], span.Window):
			chosen = append(chosen, one)
		}
	}
	chosen = append(chosen, repeated...)
	chosen = chosen[:min(len(chosen), span.maxCalls())]
	for _, one := range chosen {
		c.windows[one.key] = append(c.windows[one.key], span.Window)
		if span.Shape == Leading || span.Shape == Trailing {
			c.shapes[one.key] = span.Shape
		}
	}
	slices.SortFunc(chosen, func(a, b call) int { return a.Event - b.Event })
	return chosen
}

// withoutIdlePolls keeps a call that looks like a poll only if it is in one step with another call.
func (c *chooser) withoutIdlePolls(calls []call) []call {
	work := slices.DeleteFunc(slices.Clone(calls), func(one call) bool { return c.idle[one.key] })
	return slices.DeleteFunc(calls, func(one call) bool {
		return !slices.ContainsFunc(work, func(other call) bool {
			return other.Time-one.answered.Time < burst && one.Time-other.answered.Time < burst
		})
	})
}

// rank puts the calls that only work causes before those that look like a poll. A rival's come
// last, or its vain try would stand for the same call of the winner.
func (c *chooser) rank(span Span, one call) int {
	switch {
	case one.Process != span.Process && !c.subject.isServer(one.Process):
		return 2
	case c.idle[one.key]:
		return 1
	}
	return 0
}

// belongs leaves out the polls that merely fall into a span. A claim or a heartbeat may look like a
// poll, so those count wherever they may be.
func (c *chooser) belongs(span Span, one call) bool {
	own := one.Process == span.Process
	shape, known := c.shapes[one.key]
	switch {
	case !span.contains(one), one.IsEmbedded() && span.Shape != Working:
		return false
	case span.Shape == Starting, span.Shape == Working:
		return own
	case span.Shape == Serving:
		return own && (!c.idle[one.key] || span.To.Event == one.Event)
	case known && span.Shape != During && shape != span.Shape && !one.Of(faultspec.Network):
		return false // the next claim may follow an acknowledgement at once
	case c.subject.isServer(one.Process):
		return one.Peer == span.Process && span.adjoins(one)
	case own && (span.Shape == During || span.adjoins(one)):
		return true
	case c.idle[one.key] || (!known && len(c.windows[one.key]) > 0): // a poll or a heartbeat
		return false
	}
	// Any worker may prepare the work that another one then claims.
	amongWorkers := c.subject.isWorker(span.Process) && c.subject.isWorker(one.Process)
	return own || (span.Shape == Leading && amongWorkers)
}
