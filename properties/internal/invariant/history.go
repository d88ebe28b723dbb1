package invariant

import (
	"math"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// verb says what an operation does to a delivery or to one of its attempts.
type verb uint8

const (
	claims verb = iota
	renews
	releasesLease
	succeeds
	fails
	reads // reads back its own outcome
	reaps
	sweeps
	retries
	ends
	unlocks // done by an operator
	expires // done by retention
	reopens // an operator's retry
	skips
	removes // an operator deletes the group's history
)

var verbNames = [...]string{
	"claims", "renews", "releases", "succeeds", "fails", "reads back", "reaps", "sweeps up", "creates", "ends with",
	"unlocks", "expires", "reopens after", "skips", "removes",
}

// opKindByStep maps the steps that make up a history to their verbs.
var opKindByStep = map[store.Point]verb{
	protocol.AttemptClaim: claims, protocol.OrderClaim: claims, protocol.AttemptHeartbeat: renews, protocol.AttemptRelease: releasesLease, protocol.KeyYield: releasesLease,
	protocol.AttemptSucceed: succeeds, protocol.AttemptFail: fails, protocol.AttemptVerify: reads, protocol.Reap: reaps,
	protocol.AttemptSnooze: releasesLease,
	protocol.LeftoverEnd:   sweeps, protocol.AttemptRetry: retries, protocol.DeliverySucceed: ends, protocol.DeliveryFail: ends,
}

// result is the reply that the client saw.
type result uint8

const (
	// No reply: the operation may have taken effect, may do so later, or never.
	unknown result = iota
	matched        // it matched a document and took effect
	missed         // it matched nothing
)

// never is the return time of an operation whose result is unknown.
const never = math.MaxInt

// operation is one client request and its reply. Its interval is counted in events of the history,
// so that no two operations begin or end at once.
type operation struct {
	verb    verb
	process int
	task    int
	call    int
	ret     int
	step    int // step and time of its return, or of its call if it never returned
	at      time.Duration
	result  result

	delivery   string
	number     int64  // of the attempt
	key        string // of the attempt, if the request names it
	token      string // sent with the request, or named in the reply
	until      time.Duration
	ended      time.Duration // of the attempt, according to the reply
	status     string
	isSnooze   bool // which an operator's skip keeps from applying
	mismatched bool // the reply is about another attempt or token than the request
}

// history holds the client requests and replies of all deliveries.
type history struct {
	operations []*operation
	reapWrites []reapWrite
	inFlight   map[int][]*operation // by task: the operations of its last command
	tokens     map[string]Attempt   // by token: the attempt claimed with it
	// By task: when it last requested the renewal of an ordering lease.
	orderRenewed map[int]time.Duration
	events       int // number of relevant journal events so far
	// After a replica set fault, a write may reach the journal later than it took effect.
	writesMayLag bool
	unlocked     int // event count at the last unlock fault
}

func newHistory() *history {
	return &history{inFlight: map[int][]*operation{}, tokens: map[string]Attempt{}, orderRenewed: map[int]time.Duration{}}
}

func (h *history) observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.Called, journal.Returned, journal.FaultStruck, journal.Expired, journal.Deleted, journal.Wrote:
		h.events++
	}
	switch event.Kind {
	case journal.Issued:
		if event.Data.(*journal.Command).Point == string(protocol.OrderHeartbeat) {
			h.orderRenewed[event.Task] = event.Time
		}
	case journal.Called:
		h.called(s, event, event.Data.(*journal.Question))
	case journal.Returned:
		h.returned(s, event, event.Data.(*journal.Answer))
	case journal.FaultStruck:
		h.faultInjected(event.Data.(*journal.Fault).Kind)
	case journal.Expired:
		if write := event.Data.(*journal.Write); s.ofEngine(write) {
			h.deleted(s, expires, event, write.Key)
		}
	case journal.Deleted:
		if write := event.Data.(*journal.Write); write.Point == string(protocol.RemoveHistory) {
			h.deleted(s, removes, event, write.Key)
		} else if isRetention(write) {
			h.deleted(s, expires, event, write.Key)
		}
	case journal.Wrote:
		if operatorStep(event) {
			h.operatorWrote(s, event)
		} else if completesSkip(s.Attempt, event) {
			h.addExternal(skips, h.earliestEffect(), s.Attempt.After.DeliveryID, s.Attempt.After.Number, event)
		}
		if s.Attempt != nil {
			h.wrote(s.Attempt, event, event.Data.(*journal.Write).Point)
			h.readLeaseEnd(s, event)
		}
	}
}

func (h *history) faultInjected(kind faults.Kind) {
	switch kind {
	case faults.Unlock:
		h.unlocked = h.events
	case faults.Failover, faults.Rollback, faults.Lag:
		h.writesMayLag = true
	}
}

func (h *history) called(s *State, event *journal.Event, request *journal.Question) {
	point := store.Point(request.Point)
	verb, known := opKindByStep[point]
	if !known {
		return
	}
	o := &operation{
		verb: verb, process: event.Process, task: event.Task, call: h.events, ret: never, step: event.Step, at: event.Time,
		delivery: request.Delivery, number: request.Number, key: request.Key, token: request.Token,
		isSnooze: point == protocol.AttemptSnooze,
	}
	switch verb {
	case claims, renews:
		o.until = h.leaseEnd(s, event, point)
	case ends:
		o.delivery, o.key, o.status = request.Key, "", completionStatus[point]
	}
	h.operations = append(h.operations, o)
	if earlier := h.inFlight[event.Task]; len(earlier) > 0 && !o.batchedWith(earlier[len(earlier)-1], point) {
		h.inFlight[event.Task] = nil // it may never have been answered
	}
	h.inFlight[event.Task] = append(h.inFlight[event.Task], o)
}

// batchedWith reports whether the operation belongs to the same command as its task's previous one.
func (o *operation) batchedWith(previous *operation, point store.Point) bool {
	handoff := previous.verb == succeeds && point == protocol.OrderClaim && o.key != ""
	alike := o.verb == previous.verb &&
		(o.verb == ends || o.key != previous.key && (o.verb == succeeds || o.token == previous.token))
	return o.call == previous.call+1 && (alike || handoff)
}

// leaseEnd is the earliest end of a requested lease. In an ordered topic it ends with the ordering
// lease: a full lease after that was last renewed, or a tenth of a lease after a claim, whose reply
// gives the true end.
func (h *history) leaseEnd(s *State, event *journal.Event, point store.Point) time.Duration {
	requested, lease := event.Time, s.shortestLease(event.Process)
	if ordered, known := h.orderRenewed[event.Task]; known {
		requested = ordered
	}
	if point == protocol.OrderClaim {
		lease /= 10
	}
	return s.earliest(requested.Truncate(time.Millisecond)) + lease
}

var completionStatus = map[store.Point]string{protocol.DeliverySucceed: "success", protocol.DeliveryFail: "error"}

// longestLease is the longest lock timeout of any engine.
func (s *State) longestLease() (longest time.Duration) {
	for _, e := range s.Engines {
		longest = max(longest, e.LockTimeout)
	}
	return longest
}

// shortestLease is the shortest lock timeout of the process's engines.
func (s *State) shortestLease(process int) (shortest time.Duration) {
	for _, e := range s.Engines {
		if e.Process == process && e.Life == s.lives[process] && (shortest == 0 || e.LockTimeout < shortest) {
			shortest = e.LockTimeout
		}
	}
	return shortest
}

// readLeaseEnd corrects leaseEnd by the lease that a service has written. A worker may compute that
// date from its own clock, at any time before its request.
func (h *history) readLeaseEnd(s *State, write *journal.Event) {
	written := s.Attempt.After
	if written.Token == "" || s.reportsEngine(write.Process) {
		return
	}
	for _, o := range h.inFlight[write.Task] {
		if o.token == written.Token {
			o.until = min(o.until, written.LockedUntil)
		}
	}
}

// returned records a reply. For a command with several statements, the reply says how many matched,
// but not which.
func (h *history) returned(s *State, event *journal.Event, reply *journal.Answer) {
	pending := h.inFlight[event.Task]
	delete(h.inFlight, event.Task)
	if reply.Result == journal.Unknown || len(pending) > 1 && reply.Documents > 0 && reply.Documents < int64(len(pending)) {
		return
	}
	for _, o := range pending {
		o.ret, o.step, o.at = h.events, event.Step, event.Time
		switch {
		case reply.Result == journal.Refused, o.isSnooze && reply.Documents == 0 && s.attempts[o.key] != nil && s.attempts[o.key].skipRequested:
			o.delivery, o.key, o.token = "", "", "" // not applied, so it belongs to no history
		case reply.Result == journal.Duplicate, reply.Document == nil && reply.Documents == 0:
			o.result = missed
		default:
			o.result = matched
			o.readReply(s, reply.Document)
		}
	}
}

// readReply copies the reply's document into the operation.
func (o *operation) readReply(s *State, d bson.D) {
	switch {
	case d == nil:
		return
	case o.verb == ends:
		o.status, o.number = document.Text(d, "status"), integer(d, "finalAttempt")
		return
	}
	if token := document.Text(d, "lockToken"); o.token != "" && token != o.token || o.key != "" && document.Text(d, "_id") != o.key {
		o.mismatched = true
	}
	o.delivery, o.number, o.token = document.Text(d, "deliveryId"), integer(d, "attempt"), document.Text(d, "lockToken")
	o.until, o.ended = s.virtual(document.Get(d, "lockedUntil")), s.virtual(document.Get(d, "endedAt"))
	o.status = document.Text(d, "status")
}

// wrote uses the database's write to learn which document an unanswered operation matched. It does
// not learn when the operation took effect.
func (h *history) wrote(c *Change[Attempt], event *journal.Event, point string) {
	now := c.After
	if _, known := h.tokens[now.Token]; !known && now.Token != "" {
		h.tokens[now.Token] = *now
	}
	switch {
	case point == string(protocol.Reap):
		h.reapWrites = append(h.reapWrites, reapWrite{*now, event.Process, event.Task, h.events})
	case event.Process == 0 && c.Before != nil && c.Before.Token != "" && now.Token == "":
		call := h.events
		if h.writesMayLag {
			call = h.unlocked
		}
		h.addExternal(unlocks, call, now.DeliveryID, now.Number, event)
	}
}

// reapWrite is the database's record of a reap.
type reapWrite struct {
	attempt       Attempt
	process, task int
	events        int // the history's count at that moment
}

// assignReap gives a reaped attempt to the first unanswered reap of its task, unless a reply names
// the attempt. Only the end of the run shows that: a task's next reap can overtake a late one.
func (h *history) assignReap(write reapWrite) {
	var unanswered *operation
	for _, o := range h.operations {
		if o.verb != reaps || o.process != write.process || o.task != write.task || o.call > write.events {
			continue
		}
		if o.delivery == write.attempt.DeliveryID && o.number == write.attempt.Number {
			return
		}
		if unanswered == nil && o.ret == never && o.delivery == "" {
			unanswered = o
		}
	}
	if unanswered != nil {
		unanswered.delivery = write.attempt.DeliveryID
		unanswered.number = write.attempt.Number
		unanswered.token = write.attempt.Token
		unanswered.ended = write.attempt.EndedAt
	}
}

// earliestEffect is from when on the current write can have had its effect. After a fault of the
// replica set, that may be long before the journal shows it.
func (h *history) earliestEffect() int {
	if h.writesMayLag {
		return 0
	}
	return h.events
}

// deleted records a removal by retention or by an operator.
func (h *history) deleted(s *State, verb verb, event *journal.Event, key string) {
	call := h.earliestEffect()
	if attempt := s.attempts[key]; attempt != nil {
		h.addExternal(verb, call, attempt.DeliveryID, attempt.Number, event)
	} else if s.deliveries[key] != nil {
		h.addExternal(verb, call, key, 0, event)
	}
}

func (h *history) addExternal(verb verb, call int, delivery string, number int64, event *journal.Event) {
	h.operations = append(h.operations, &operation{
		verb: verb, call: call, ret: h.events, step: event.Step, at: event.Time, result: matched, delivery: delivery, number: number,
	})
}

// partitions groups the operations by delivery, in order of first request. Operations that matched
// no delivery are dropped.
func (h *history) partitions(s *State) (all [][]*operation) {
	for _, write := range h.reapWrites {
		h.assignReap(write)
	}
	indexes := map[string]int{}
	for _, o := range h.operations {
		h.assignDelivery(s, o)
		if o.delivery == "" {
			continue
		}
		i, known := indexes[o.delivery]
		if !known {
			i = len(all)
			indexes[o.delivery] = i
			all = append(all, nil)
		}
		all[i] = append(all[i], o)
	}
	return all
}

// assignDelivery finds an operation's delivery from the attempt that it names, or else from its
// token.
func (h *history) assignDelivery(s *State, o *operation) {
	if o.delivery != "" || o.verb == claims && o.result == missed {
		return
	}
	if attempt := s.attempts[o.key]; attempt != nil {
		o.delivery, o.number = attempt.DeliveryID, attempt.Number
	} else if attempt, known := h.tokens[o.token]; known && o.key == "" && o.token != "" {
		o.delivery, o.number = attempt.DeliveryID, attempt.Number
	}
}
