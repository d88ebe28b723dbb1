package guards

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// Guards is the state of the guards and their stores.
type Guards struct {
	Store      string // "redis", "mongodb", "postgres" or "postgres-claim-alone"
	Lease      time.Duration
	Executions []*Execution // every start, in order
	DataLost   bool         // the store has lost writes
	// What the current event did in Redis, if anything.
	Script *Script      // a script was applied
	Claim  *ClaimChange // a record changed

	records   map[string]Claim
	owners    map[string]*owner       // by token
	fences    map[string]grantedFence // the last one, by key
	committed map[Work]int            // effects
	last      Script                  // the last one applied
	requests  map[int]*guardClaim     // by task
	gaveUp    map[int]time.Duration   // by task: when its claim failed without a reply
	clockSet  bool                    // Redis's clock was changed

	faultedUntil map[int]time.Duration // until when a fault kept a process, or any, from the store
	refusedUntil time.Duration         // until when the store refused commands, or zero
	pausedUntil  map[int]time.Duration // until when a process, or one of its calls, was paused
	frozenUntil  map[int]time.Duration // until when a process was frozen
	ofHandler    map[int]*Execution    // the last execution of each task
	waiting      map[int]bool          // by task: its last claim was neither granted nor replayed
	// tokensOfKey has the tokens of the granted claims, in order.
	tokensOfKey map[string][]string
	// nested holds the tasks that have claimed a key within another claim, as a group does for one
	// that it has replaced. The value says whether an inner claim was replayed.
	nested map[int]bool
}

// Script is a script that Redis has run.
type Script struct {
	Name, Key, Token, Reply string
	Fence                   int64 // the fencing token of a granted claim
}

// Claim is a record in Redis.
type Claim struct {
	State      string // "P" pending, "C" completed, empty if there is none
	Token      string
	LeaseUntil time.Duration
}

// ClaimChange is a record before and after a write.
type ClaimChange struct{ Before, After Claim }

// owner is the holder of a claim token.
type owner struct {
	Process, Life, Task int
	key                 string
	granted             time.Duration
	idleSince           time.Duration // when work under the claim stopped
	working             bool
	encloses            bool          // its work is a further claim
	late                time.Duration // how long after the owner gave up the claim was granted
}

// guardClaim is a task's latest claim request.
type guardClaim struct {
	token    string
	reply    string
	answered bool
}

// Execution is one run of a guarded handler.
type Execution struct {
	Process, Life, Task int
	EventID             string
	Group, Topic        string
	origin              string // of its group when it started
	Key, Token          string
	Started             time.Duration
	Returned, Died      bool
	Error               string
	Cancelled           bool // cancelled because its claim was lost
	isCancelled         bool // for any reason
	Effects             int
	Completed           bool // its outcome is stored
}

// Over reports whether the execution has returned or died.
func (x *Execution) Over() bool { return x.Returned || x.Died }

// isFor reports whether the execution handles this event for this group, or one in its succession.
func (x *Execution) isFor(s *State, group, topic, event string) bool {
	return x.Topic == topic && x.EventID == event && s.OriginOf(x.Group, topic) == s.OriginOf(group, topic)
}

func newGuards(store string) *Guards {
	return &Guards{
		Store:   store,
		records: map[string]Claim{}, owners: map[string]*owner{}, requests: map[int]*guardClaim{},
		faultedUntil: map[int]time.Duration{}, gaveUp: map[int]time.Duration{}, tokensOfKey: map[string][]string{},
		pausedUntil: map[int]time.Duration{}, frozenUntil: map[int]time.Duration{}, ofHandler: map[int]*Execution{},
		waiting: map[int]bool{}, nested: map[int]bool{}, fences: map[string]grantedFence{}, committed: map[Work]int{},
	}
}

// Apply updates the state with an event, before the invariants see it.
func (s *State) Apply(event *journal.Event) {
	g := s.Guards
	s.Now = event.Time
	g.Script, g.Claim = nil, nil
	switch event.Kind {
	case journal.GuardOpened:
		g.Lease = event.Data.(*journal.Guard).Lease
	case journal.ExecutionStarted:
		for _, x := range g.Executions { // a context is cancelled only once, so a later loss of the claim does not show
			x.Cancelled = x.Cancelled || (x.isCancelled && !x.Over() && g.wasFaulted(s, x.Process, x.Started))
		}
		g.start(s, event, event.Data.(*journal.Attempt))
	case journal.ExecutionEnded:
		g.end(s, event, event.Data.(*journal.Attempt).Error)
	case journal.ExecutionCancelled:
		// Losing the engine's lease does not affect the claim.
		if x := g.running(event); x != nil {
			x.isCancelled = true
			x.Cancelled = s.IsLostClaim(event.Data.(*journal.Attempt).Error) || g.wasFaulted(s, x.Process, x.Started)
		}
	case journal.EffectPerformed:
		if x := g.running(event); x != nil {
			x.Effects++
		}
	case journal.ProcessClosing:
		g.stopReleasing(event.Process)
	case journal.ProcessDied:
		g.stopReleasing(event.Process)
		g.died(s, event)
		g.endEnclosingClaims(s, func(o *owner) bool { return o.Process == event.Process })
	case journal.FaultStruck:
		g.faultInjected(event, event.Data.(*journal.Fault))
	case journal.ScriptRan:
		g.scriptRan(s, event, event.Data.(*journal.Script))
	case journal.Applied:
		if reply := event.Data.(*journal.Reply); reply.Point == "postgres.claim" {
			g.postgresClaimed(event.Task, reply)
		}
	case journal.Issued:
		delete(g.gaveUp, event.Task)
		if event.Data.(*journal.Command).Point == "redis.claim" {
			g.noteEnclosingClaim(event.Task)
			delete(g.requests, event.Task)
		}
	case journal.Answered:
		reply := event.Data.(*journal.Reply)
		if reply.Point == "redis.claim" && reply.Error != "" {
			g.gaveUp[event.Task] = event.Time
		}
		if a := g.requests[event.Task]; a != nil && (reply.Point == "redis.claim" || reply.Point == "postgres.claim") {
			a.answered = reply.Error == ""
		}
		g.noteWaiting(event.Task, reply)
	case journal.HandlerEnded:
		g.endEnclosingClaims(s, func(o *owner) bool { return o.Task == event.Task })
	case journal.Wrote, journal.Deleted:
		switch write := event.Data.(*journal.Write); {
		case write.Collection == sim.RedisCollection:
			g.changed(s, write)
		case write.Collection == sim.PostgresCollection && event.Kind == journal.Deleted:
			g.DataLost = true // sweeps are not journaled
		}
	}
}

func (g *Guards) start(s *State, event *journal.Event, attempt *journal.Attempt) {
	x := &Execution{
		Process: event.Process, Life: s.Life(event.Process), Task: event.Task, EventID: attempt.Event,
		Group: attempt.Group, Topic: attempt.Topic, origin: s.OriginOf(attempt.Group, attempt.Topic),
		Key: attempt.Claim.Key, Token: attempt.Claim.Token, Started: event.Time,
	}
	g.Executions = append(g.Executions, x)
	g.ofHandler[event.Task] = x
	if o := g.owners[x.Token]; o != nil {
		o.working = true
	}
}

func (g *Guards) end(s *State, event *journal.Event, problem string) {
	if x := g.running(event); x != nil {
		x.Returned, x.Error = true, problem
		g.workStopped(s, x)
	}
}

func (g *Guards) workStopped(s *State, x *Execution) {
	if o := g.owners[x.Token]; o != nil {
		o.working, o.idleSince = false, s.Now
	}
}

// stopReleasing records that the process will release no more late claims.
func (g *Guards) stopReleasing(process int) {
	for _, o := range g.owners {
		if o.Process == process {
			o.late = 0
		}
	}
}

func (g *Guards) died(s *State, event *journal.Event) {
	for _, x := range g.Executions {
		if x.Process == event.Process && !x.Returned && !x.Died {
			x.Died = true
			g.workStopped(s, x)
		}
		if x.Process == event.Process && x.Life == s.Life(event.Process) && !x.Completed {
			x.Died = true // it returned, but died before storing its outcome
		}
	}
}

// running returns the execution in the event's task, or nil.
func (g *Guards) running(event *journal.Event) *Execution {
	x := g.ofHandler[event.Task]
	if x == nil || x.Over() {
		return nil
	}
	return x
}

// OfHandler returns the task's last execution if it started at or after since, or nil.
func (g *Guards) OfHandler(task int, since time.Duration) *Execution {
	if x := g.ofHandler[task]; x != nil && x.Started >= since {
		return x
	}
	return nil
}

// byToken returns the execution under the claim, or nil.
func (g *Guards) byToken(token string) *Execution {
	i := slices.IndexFunc(g.Executions, func(x *Execution) bool { return x.Token == token })
	if i < 0 || token == "" {
		return nil
	}
	return g.Executions[i]
}

// mayStoreResult reports whether a successful execution entitles the claim's owner to store a
// result. It ran under this claim, or under an earlier claim of the same key and process that was
// swept or lost, so that the key was claimed again only to store the result.
func (g *Guards) mayStoreResult(token string) bool {
	if x := g.byToken(token); x != nil {
		return x.succeeded()
	}
	o := g.owners[token]
	if o == nil {
		return false
	}
	for _, earlier := range g.tokensOfKey[o.key] {
		owner := g.owners[earlier]
		if owner.Process != o.Process || owner.Life != o.Life {
			continue
		}
		if x := g.byToken(earlier); (x != nil && x.succeeded()) || g.innerClaimSucceeded(owner.Task) {
			return true
		}
	}
	return false
}

func (x *Execution) succeeded() bool { return x.Returned && x.Error == "" }

// faultInjected records the exemptions that a fault causes.
func (g *Guards) faultInjected(event *journal.Event, fault *journal.Fault) {
	switch fault.Kind {
	case faults.Freeze, faults.Stall:
		g.pausedUntil[event.Process] = max(g.pausedUntil[event.Process], event.Time+fault.Span)
		if fault.Kind == faults.Freeze {
			g.frozenUntil[event.Process] = max(g.frozenUntil[event.Process], event.Time+fault.Span)
		}
	case faults.RedisFailover:
		g.DataLost, g.clockSet = true, g.clockSet || fault.Span != 0
	case faults.PostgresFailover:
		g.cutOff(anyProcess, event.Time) // it drops every connection
	case faults.Partition:
		g.cutOff(event.Process, event.Time+fault.Span)
	case faults.Refuse, faults.Conflict, faults.LoseCall, faults.LoseReply:
		switch ofStore := strings.HasPrefix(fault.Point, "redis.") || strings.HasPrefix(fault.Point, "postgres.") ||
			fault.Point == protocol.Effect; {
		case ofStore && fault.Kind == faults.Refuse:
			g.cutOff(anyProcess, event.Time+fault.Span) // the server refuses every process
			g.refusedUntil = max(g.refusedUntil, event.Time+fault.Span)
		case ofStore:
			g.cutOff(event.Process, event.Time)
		}
	}
}

// anyProcess stands for all processes in Guards.faultedUntil.
const anyProcess = -1

func (g *Guards) cutOff(process int, until time.Duration) {
	if before, known := g.faultedUntil[process]; !known || until > before {
		g.faultedUntil[process] = until
	}
}

// wasFaulted reports whether a fault has kept the process from the store since it requested a claim
// that it had at the given time.
func (g *Guards) wasFaulted(s *State, process int, claimed time.Duration) bool {
	since := s.Earliest(claimed) - max(g.Lease, s.LongestLease()) - s.ReconnectDelay()
	return slices.ContainsFunc([]int{process, anyProcess}, func(p int) bool {
		until, faulted := g.faultedUntil[p]
		return faulted && until >= since
	})
}

// Paused reports whether the execution or one of its calls was paused, or its process stalled.
// It may then have outlived its lease without being cancelled in time.
func (g *Guards) Paused(s *State, x *Execution) bool {
	until, paused := g.pausedUntil[x.Process]
	return s.StalledSince(x.Process, x.Started-g.Lease) || paused && until >= x.Started
}

// Frozen reports whether the execution's process was frozen or stalled. A delayed call does not
// count: the guard can still cancel the execution in time.
func (g *Guards) Frozen(s *State, x *Execution) bool {
	until, frozen := g.frozenUntil[x.Process]
	return s.StalledSince(x.Process, x.Started-g.Lease) || frozen && until >= x.Started
}

// startsLate reports whether a pause can have cost the execution its claim before it began. In
// Redis that takes a lease. A claim in PostgreSQL ends with its connection, at any time.
func (g *Guards) startsLate(s *State, x *Execution) bool {
	o := g.owners[x.Token]
	return g.Frozen(s, x) && (o == nil || x.Started-s.Earliest(o.granted) >= g.Lease)
}

// postgresClaimed records the reply to a claim in PostgreSQL.
func (g *Guards) postgresClaimed(task int, reply *journal.Reply) {
	g.requests[task] = &guardClaim{reply: "duplicate"}
	if reply.Documents == 1 && reply.Error == "" {
		g.requests[task].reply = "claimed"
	}
}

// scriptRan records a Redis script.
func (g *Guards) scriptRan(s *State, event *journal.Event, script *journal.Script) {
	g.last = Script{Name: script.Name, Key: script.Key, Token: first(script.Arguments), Reply: first(script.Reply)}
	g.Script = &g.last
	if script.Name == "claim" {
		if len(script.Reply) > 1 {
			// zero if it was not granted
			g.last.Fence, _ = strconv.ParseInt(script.Reply[1], 10, 64)
		}
		g.redisClaimed(s, event)
	}
}

func (g *Guards) redisClaimed(s *State, event *journal.Event) {
	// An abandoned claim can be applied late, and must not overwrite a granted one.
	if a := g.requests[event.Task]; a == nil || !g.Granted(a.reply) {
		g.requests[event.Task] = &guardClaim{token: g.last.Token, reply: g.last.Reply}
	}
	if g.owners[g.last.Token] == nil && g.Granted(g.last.Reply) {
		o := &owner{Process: event.Process, Life: s.LifeOf(event), Task: event.Task, key: g.last.Key, granted: event.Time, idleSince: event.Time}
		if at, late := g.gaveUp[event.Task]; late {
			o.late = max(event.Time-at, 1)
		}
		g.owners[g.last.Token] = o
		g.tokensOfKey[o.key] = append(g.tokensOfKey[o.key], g.last.Token)
	}
}

// Granted reports whether the reply grants the claim.
func (g *Guards) Granted(reply string) bool { return reply == "claimed" || reply == "takeover" }

func first(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return list[0]
}

func (g *Guards) changed(s *State, write *journal.Write) {
	before := g.records[write.Key]
	after := Claim{ // zero if it was deleted
		State: document.Text(write.Document, "state"), Token: document.Text(write.Document, "token"),
		LeaseUntil: s.Virtual(document.Get(write.Document, "leaseUntil")),
	}
	g.records[write.Key] = after
	g.Claim = &ClaimChange{before, after}
	for _, x := range g.Executions {
		if x.Token == after.Token && x.Token != "" && after.State == "C" {
			x.Completed = true
		}
	}
}
