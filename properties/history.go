package properties

import (
	"math"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// verb says what an operation does to a delivery or to one of its attempts.
type verb uint8

const (
	claims verb = iota
	renews
	givesBack
	succeeds
	fails
	reads // its own outcome
	reaps
	sweeps
	retries
	ends
	unlocks // done by an operator
	expires // done by the TTL monitor
	reopens // an operator's retry
	skips
)

var verbNames = [...]string{"claims", "renews", "releases", "succeeds", "fails", "reads back", "reaps", "sweeps up", "creates", "ends with", "unlocks", "expires", "reopens after", "skips"}

// verbs are the steps whose questions and answers make a history.
var verbs = map[store.Point]verb{ // looked up only
	protocol.AttemptClaim: claims, protocol.OrderClaim: claims, protocol.AttemptHeartbeat: renews, protocol.AttemptRelease: givesBack,
	protocol.AttemptSucceed: succeeds, protocol.AttemptFail: fails, protocol.AttemptVerify: reads, protocol.Reap: reaps,
	protocol.LeftoverEnd: sweeps, protocol.AttemptRetry: retries, protocol.DeliverySucceed: ends, protocol.DeliveryFail: ends,
}

// result is what whoever asked was told.
type result uint8

const (
	// nothing: the operation may have taken effect, or do so at any later time, or never
	unknown result = iota
	met            // what it was about, and took effect
	missed         // nothing was there to take effect on
)

// never is when an operation returns whose result is unknown.
const never = math.MaxInt

// operation is one thing that a client asked of the database, and what it was told. Its interval is
// in events of the history, so that no two operations begin or end at once.
type operation struct {
	verb    verb
	process int
	task    int
	call    int
	back    int
	step    int // of the scheduler, and the time, when it returned, or was called if it never did
	at      time.Duration
	result  result

	delivery string
	number   int64  // of the attempt
	key      string // of the attempt, where the question names it
	token    string // under which it is asked for, or that the answer names
	until    time.Duration
	ended    time.Duration // the attempt, as the answer has it
	status   string
	astray   bool // the answer is about something else than the question
}

// history is what the clients of all deliveries asked and were told.
type history struct {
	operations []*operation
	underway   map[int][]*operation // by task: those of its last command
	tokens     map[string]Attempt   // what was claimed with a token; looked up only
	// by task: when it last asked to renew an ordering lease; looked up only
	ordered map[int]time.Duration
	events  int // of the journal, of the kinds that can matter here
	// writes may come into the journal later than they are done: the replica set is in trouble, or
	// was
	loose    bool
	unlocked int // when an operator last struck
}

func newHistory() *history {
	return &history{underway: map[int][]*operation{}, tokens: map[string]Attempt{}, ordered: map[int]time.Duration{}}
}

func (h *history) observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.Called, journal.Returned, journal.FaultStruck, journal.Expired, journal.Wrote:
		h.events++
	}
	switch event.Kind {
	case journal.Issued:
		if event.Data.(*journal.Command).Point == string(protocol.OrderHeartbeat) {
			h.ordered[event.Task] = event.Time
		}
	case journal.Called:
		h.called(s, event, event.Data.(*journal.Question))
	case journal.Returned:
		h.returned(s, event, event.Data.(*journal.Answer))
	case journal.FaultStruck:
		h.struck(event.Data.(*journal.Fault).Kind)
	case journal.Expired:
		h.expired(s, event, event.Data.(*journal.Write).Key)
	case journal.Wrote:
		if operatorStep(event) {
			h.operated(s, event)
		}
		if s.Attempt != nil {
			h.wrote(s.Attempt, event, event.Data.(*journal.Write).Point)
		}
	}
}

func (h *history) struck(kind faults.Kind) {
	switch kind {
	case faults.Unlock:
		h.unlocked = h.events
	case faults.Failover, faults.Rollback, faults.Lag:
		h.loose = true
	}
}

func (h *history) called(s *State, event *journal.Event, question *journal.Question) {
	point := store.Point(question.Point)
	verb, known := verbs[point]
	if !known {
		return
	}
	o := &operation{
		verb: verb, process: event.Process, task: event.Task, call: h.events, back: never, step: event.Step, at: event.Time,
		delivery: question.Delivery, number: question.Number, key: question.Key, token: question.Token,
	}
	switch verb {
	case claims, renews:
		o.until = h.leaseEnd(s, event, point)
	case ends:
		o.delivery, o.key, o.status = question.Key, "", endings[point]
	}
	h.operations = append(h.operations, o)
	if earlier := h.underway[event.Task]; len(earlier) > 0 && !o.batchedWith(earlier[len(earlier)-1], point) {
		h.underway[event.Task] = nil // it may never have been answered
	}
	h.underway[event.Task] = append(h.underway[event.Task], o)
}

// batchedWith tells whether the operation belongs to the same command as its task's previous one.
func (o *operation) batchedWith(previous *operation, point store.Point) bool {
	handoff := previous.verb == succeeds && point == protocol.OrderClaim && o.key != ""
	alike := o.verb == previous.verb &&
		(o.verb == ends || o.key != previous.key && (o.verb == succeeds || o.token == previous.token))
	return o.call == previous.call+1 && (alike || handoff)
}

// leaseEnd is when a lease that is asked for ends at the earliest. In an ordered topic that is with
// the ordering lease: what was renewed just before, or a tenth of a lease after a claim, whose
// answer tells the true end.
func (h *history) leaseEnd(s *State, event *journal.Event, point store.Point) time.Duration {
	asked, lease := event.Time, s.shortestLease(event.Process)
	if ordered, known := h.ordered[event.Task]; known {
		asked = ordered
	}
	if point == protocol.OrderClaim {
		lease /= 10
	}
	return s.earliest(asked.Truncate(time.Millisecond)) + lease
}

// looked up only
var endings = map[store.Point]string{protocol.DeliverySucceed: "success", protocol.DeliveryFail: "error"}

// longestLease is for how long anybody leases an attempt, at most.
func (s *State) longestLease() (longest time.Duration) {
	for _, e := range s.Engines {
		longest = max(longest, e.LockTimeout)
	}
	return longest
}

// shortestLease is for how long a process leases an attempt, at least.
func (s *State) shortestLease(process int) (shortest time.Duration) {
	for _, e := range s.Engines {
		if e.Process == process && e.Life == s.lives[process] && (shortest == 0 || e.LockTimeout < shortest) {
			shortest = e.LockTimeout
		}
	}
	return shortest
}

// returned takes in an answer. Where a command had several statements, it tells how many of them
// found something, but not which.
func (h *history) returned(s *State, event *journal.Event, answer *journal.Answer) {
	asked := h.underway[event.Task]
	delete(h.underway, event.Task)
	if answer.Result == journal.Unknown || len(asked) > 1 && answer.Documents > 0 && answer.Documents < int64(len(asked)) {
		return
	}
	for _, o := range asked {
		o.back, o.step, o.at = h.events, event.Step, event.Time
		switch {
		case answer.Result == journal.Refused:
			o.delivery, o.key, o.token = "", "", "" // it was not, so it belongs nowhere
		case answer.Result == journal.Duplicate, answer.Document == nil && answer.Documents == 0:
			o.result = missed
		default:
			o.result = met
			o.learn(s, answer.Document)
		}
	}
}

// learn takes in the document that an operation was answered with.
func (o *operation) learn(s *State, d bson.D) {
	switch {
	case d == nil:
		return
	case o.verb == ends:
		o.status, o.number = document.Text(d, "status"), integer(d, "finalAttempt")
		return
	}
	if token := document.Text(d, "lockToken"); o.token != "" && token != o.token || o.key != "" && document.Text(d, "_id") != o.key {
		o.astray = true
	}
	o.delivery, o.number, o.token = document.Text(d, "deliveryId"), integer(d, "attempt"), document.Text(d, "lockToken")
	o.until, o.ended = s.virtual(document.Get(d, "lockedUntil")), s.virtual(document.Get(d, "endedAt"))
	o.status = document.Text(d, "status")
}

// wrote learns from the database which document an operation met whose client does not know: that
// one, and no other. When it took effect, it does not learn.
func (h *history) wrote(c *Change[Attempt], event *journal.Event, point string) {
	now := c.After
	if _, known := h.tokens[now.Token]; !known && now.Token != "" {
		h.tokens[now.Token] = *now
	}
	switch {
	case point == string(protocol.Reap):
		h.reaped(now, event)
	case event.Process == 0 && c.Before != nil && c.Before.Token != "" && now.Token == "":
		call := h.events
		if h.loose {
			call = h.unlocked
		}
		h.byWorld(unlocks, call, now.DeliveryID, now.Number, event)
	}
}

// reaped tells the first reap of the task that has not heard of it which attempt it met.
func (h *history) reaped(now *Attempt, event *journal.Event) {
	for _, o := range h.operations {
		if o.verb == reaps && o.process == event.Process && o.task == event.Task && o.back == never && o.delivery == "" {
			o.delivery, o.number, o.token, o.ended = now.DeliveryID, now.Number, now.Token, now.EndedAt
			return
		}
	}
}

// expired notes what retention has removed. In a replica set that may have been done long before
// the journal shows it.
func (h *history) expired(s *State, event *journal.Event, key string) {
	call := h.events
	if h.loose {
		call = 0
	}
	if attempt := s.attempts[key]; attempt != nil {
		h.byWorld(expires, call, attempt.DeliveryID, attempt.Number, event)
	} else if s.deliveries[key] != nil {
		h.byWorld(expires, call, key, 0, event)
	}
}

func (h *history) byWorld(verb verb, call int, delivery string, number int64, event *journal.Event) {
	h.operations = append(h.operations, &operation{
		verb: verb, call: call, back: h.events, step: event.Step, at: event.Time, result: met, delivery: delivery, number: number,
	})
}

// partitions are the operations by delivery, in the order in which deliveries were first asked for.
// What never met a delivery is in none.
func (h *history) partitions(s *State) (all [][]*operation) {
	places := map[string]int{} // looked up only
	for _, o := range h.operations {
		h.place(s, o)
		if o.delivery == "" {
			continue
		}
		i, known := places[o.delivery]
		if !known {
			i = len(all)
			places[o.delivery] = i
			all = append(all, nil)
		}
		all[i] = append(all[i], o)
	}
	return all
}

// place finds out to which delivery an operation belongs: by the attempt that it names, or else by
// its token.
func (h *history) place(s *State, o *operation) {
	if o.delivery != "" || o.verb == claims && o.result == missed {
		return
	}
	if attempt := s.attempts[o.key]; attempt != nil {
		o.delivery, o.number = attempt.DeliveryID, attempt.Number
	} else if attempt, known := h.tokens[o.token]; known && o.key == "" && o.token != "" {
		o.delivery, o.number = attempt.DeliveryID, attempt.Number
	}
}
