package properties

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Guarded lists what holds where handlers are guarded: U and D always, C as long as nothing strikes
// that the condition excludes.
var Guarded = []Property{owned, replayed, scoped, unwedged, releasedLate, confirmed, patient, exactlyOnce, atMostOne, alone, stored, oneEffect}

// The stores of guards, as scenarios name them.
const (
	inRedis         = "redis"
	inPostgres      = "postgres"
	inPostgresAlone = "postgres-claim-alone"
	inMongoDB       = "mongodb"
)

// applicable lists the properties of the run: of the engine, and of its guard if there is one.
func applicable(j *journal.Journal) []Property {
	store := storeOf(j)
	if store == "" {
		return All
	}
	return append(slices.Clone(All), slices.DeleteFunc(slices.Clone(Guarded), func(p Property) bool { return !slices.Contains(p.Stores, store) })...)
}

// storeOf is the store of the run's guards, or empty.
func storeOf(j *journal.Journal) string {
	i := slices.IndexFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.GuardOpened })
	if i < 0 {
		return ""
	}
	return j.Events[i].Data.(*journal.Guard).Store
}

// Everything lists the properties of deliveries, then those of guards.
func Everything() []Property { return slices.Concat(All, Guarded) }

// Guards is the fold of what guards and their stores did.
type Guards struct {
	Store      string // "redis", "mongodb", "postgres" or "postgres-claim-alone"
	Lease      time.Duration
	Executions []*Execution // every start, in order
	DataLost   bool         // the store has forgotten writes
	// What the event that is being observed did in Redis, if it is one of these.
	Script *Script        // a script was applied
	Claim  *Change[Claim] // a record changed

	records  map[string]Claim
	owners   map[string]*owner     // by token
	last     Script                // applied
	asked    map[int]*asked        // by task
	gaveUp   map[int]time.Duration // when a task was told that there is no answer to its claim
	clockSet bool                  // Redis's clock was changed
	// processes whose COMPLETE, or whose transaction, a fault has struck
	hindered  map[int]bool
	cutOff    bool                  // PostgreSQL failed over: everybody's connections were lost
	pausedAt  map[int]time.Duration // until when a process, or one of its calls, stood still
	frozenAt  map[int]time.Duration // until when a process did
	ofHandler map[int]*Execution    // the last execution of each task
}

// Script is a script that Redis has run.
type Script struct {
	Name, Key, Token, Reply string
	Fence                   int64 // that a claim was given
}

// Claim is a record in Redis.
type Claim struct {
	State      string // "P" pending, "C" completed, empty if there is none
	Token      string
	LeaseUntil time.Duration
}

// owner is who has claimed with a token.
type owner struct {
	Claimer
	key     string
	left    time.Duration // when nobody worked under the claim any more
	working bool
	late    time.Duration // for how long the owner had given up when the claim was granted
}

// asked is the last claim that a task has asked for.
type asked struct {
	token    string
	reply    string
	answered bool
}

// Execution is one run of what a guard protects.
type Execution struct {
	Process, Life, Task int
	EventID             string
	Group, Topic        string
	Key, Token          string
	Started             time.Duration
	Returned, Died      bool
	Error               string
	Cancelled           bool // it was told that its claim is lost
	Effects             int
	Completed           bool // its outcome is stored
}

// Over tells whether the execution has ended, in whatever way.
func (x *Execution) Over() bool { return x.Returned || x.Died }

// Of tells whether the execution is of the event, for the group.
func (x *Execution) of(group, topic, event string) bool {
	return x.Group == group && x.Topic == topic && x.EventID == event
}

// newGuards returns nil if there is no store.
func newGuards(store string) *Guards {
	if store == "" {
		return nil
	}
	return &Guards{
		Store:   store,
		records: map[string]Claim{}, owners: map[string]*owner{}, asked: map[int]*asked{}, hindered: map[int]bool{}, gaveUp: map[int]time.Duration{},
		pausedAt: map[int]time.Duration{}, frozenAt: map[int]time.Duration{}, ofHandler: map[int]*Execution{},
	}
}

// guard folds an event in.
func (s *State) guard(event *journal.Event) {
	g := s.Guards
	if g == nil {
		return
	}
	g.Script, g.Claim = nil, nil
	switch event.Kind {
	case journal.GuardOpened:
		g.Lease = event.Data.(*journal.Guard).Lease
	case journal.ExecutionStarted:
		g.start(s, event, event.Data.(*journal.Attempt))
	case journal.ExecutionEnded:
		g.end(s, event, event.Data.(*journal.Attempt).Error)
	case journal.ExecutionCancelled:
		// that the engine's lease is lost does not concern the claim
		if x := g.running(event); x != nil {
			x.Cancelled = causeClaimLost.in(event.Data.(*journal.Attempt).Error) || g.wasHindered(x.Process)
		}
	case journal.EffectPerformed:
		if x := g.running(event); x != nil {
			x.Effects++
		}
	case journal.ProcessClosing:
		g.gone(event.Process)
	case journal.ProcessDied:
		g.gone(event.Process)
		g.died(s, event)
	case journal.FaultStruck:
		g.struck(event, event.Data.(*journal.Fault))
	case journal.ScriptRan:
		g.ran(s, event, event.Data.(*journal.Script))
	case journal.Applied:
		if reply := event.Data.(*journal.Reply); reply.Point == "postgres.claim" {
			g.inserted(event.Task, reply)
		}
	case journal.Issued:
		delete(g.gaveUp, event.Task)
		if event.Data.(*journal.Command).Point == "redis.claim" {
			delete(g.asked, event.Task)
		}
	case journal.Answered:
		reply := event.Data.(*journal.Reply)
		if reply.Point == "redis.claim" && reply.Error != "" {
			g.gaveUp[event.Task] = event.Time
		}
		if a := g.asked[event.Task]; a != nil && (reply.Point == "redis.claim" || reply.Point == "postgres.claim") {
			a.answered = reply.Error == ""
		}
	case journal.Wrote, journal.Deleted:
		switch write := event.Data.(*journal.Write); {
		case write.Collection == sim.RedisCollection:
			g.changed(s, write)
		case write.Collection == sim.PostgresCollection && event.Kind == journal.Deleted:
			g.DataLost = true // sweeps are not told
		}
	}
}

func (g *Guards) start(s *State, event *journal.Event, attempt *journal.Attempt) {
	x := &Execution{
		Process: event.Process, Life: s.Life(event.Process), Task: event.Task, EventID: attempt.Event, Group: attempt.Group, Topic: attempt.Topic,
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
		g.left(s, x)
	}
}

func (g *Guards) left(s *State, x *Execution) {
	if o := g.owners[x.Token]; o != nil {
		o.working, o.left = false, s.Now
	}
}

// gone says that the process gives nothing back any more.
func (g *Guards) gone(process int) {
	for _, o := range g.owners { // in whatever order
		if o.Process == process {
			o.late = 0
		}
	}
}

func (g *Guards) died(s *State, event *journal.Event) {
	for _, x := range g.Executions {
		if x.Process == event.Process && !x.Returned && !x.Died {
			x.Died = true
			g.left(s, x)
		}
		if x.Process == event.Process && x.Life == s.Life(event.Process) && !x.Completed {
			x.Died = true // it had returned, and could not store its outcome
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

// OfHandler returns the last execution in the task, since a time; nil if there was none.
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

// earned tells whether an execution succeeded whose outcome the owner of the claim may store: it
// ran under the claim, or under an earlier one of the same key and process that was swept or
// forgotten, so that the key was claimed anew for the outcome alone.
func (g *Guards) earned(token string) bool {
	if x := g.byToken(token); x != nil {
		return x.succeeded()
	}
	o := g.owners[token]
	return o != nil && slices.ContainsFunc(g.Executions, func(x *Execution) bool {
		earlier := g.owners[x.Token]
		return earlier != nil && earlier.key == o.key && earlier.Process == o.Process && earlier.Life == o.Life && x.succeeded()
	})
}

func (x *Execution) succeeded() bool { return x.Returned && x.Error == "" }

// struck takes in what a fault excuses.
func (g *Guards) struck(event *journal.Event, fault *journal.Fault) {
	switch fault.Kind {
	case faults.Freeze, faults.Stall:
		g.pausedAt[event.Process] = max(g.pausedAt[event.Process], event.Time+fault.Span)
		if fault.Kind == faults.Freeze {
			g.frozenAt[event.Process] = max(g.frozenAt[event.Process], event.Time+fault.Span)
		}
	case faults.RedisFailover:
		g.DataLost, g.clockSet = true, g.clockSet || fault.Span != 0
	case faults.PostgresFailover:
		g.cutOff = true
	case faults.Partition:
		g.hindered[event.Process] = true
	case faults.Refuse, faults.Conflict, faults.LoseCall, faults.LoseReply:
		switch ofStore := strings.HasPrefix(fault.Point, "redis.") || strings.HasPrefix(fault.Point, "postgres.") || fault.Point == protocol.Effect; {
		case ofStore && fault.Kind == faults.Refuse:
			g.hindered[anyProcess] = true // the server refuses them all
		case ofStore:
			g.hindered[event.Process] = true
		}
	}
}

// anyProcess stands for all processes in Guards.hindered.
const anyProcess = -1

func (g *Guards) wasHindered(process int) bool {
	return g.hindered[process] || g.hindered[anyProcess] || g.cutOff
}

// Paused tells whether the execution was paused, or one of its calls was, or everybody was slow:
// then it may have outlived its lease without being told in time.
func (g *Guards) Paused(s *State, x *Execution) bool {
	until, paused := g.pausedAt[x.Process]
	return s.Forced > 0 || paused && until >= x.Started
}

// Frozen tells whether the execution's process stood still, or everybody was slow. That one of its
// calls hangs does not keep a guard from telling it in time.
func (g *Guards) Frozen(s *State, x *Execution) bool {
	until, frozen := g.frozenAt[x.Process]
	return s.Forced > 0 || frozen && until >= x.Started
}

// inserted takes in the answer to a claim in PostgreSQL.
func (g *Guards) inserted(task int, reply *journal.Reply) {
	g.asked[task] = &asked{reply: "duplicate"}
	if reply.Documents == 1 && reply.Error == "" {
		g.asked[task].reply = "claimed"
	}
}

// ran takes in a script of Redis.
func (g *Guards) ran(s *State, event *journal.Event, script *journal.Script) {
	g.last = Script{Name: script.Name, Key: script.Key, Token: first(script.Arguments), Reply: first(script.Reply)}
	g.Script = &g.last
	if script.Name == "claim" {
		if len(script.Reply) > 1 {
			// zero if it was not granted
			g.last.Fence, _ = strconv.ParseInt(script.Reply[1], 10, 64)
		}
		g.claimAsked(s, event)
	}
}

func (g *Guards) claimAsked(s *State, event *journal.Event) {
	// A claim that the task has given up can run later, and takes nothing away.
	if a := g.asked[event.Task]; a == nil || !g.Granted(a.reply) {
		g.asked[event.Task] = &asked{token: g.last.Token, reply: g.last.Reply}
	}
	if g.owners[g.last.Token] == nil && g.Granted(g.last.Reply) {
		o := &owner{Claimer: s.Author(event), key: g.last.Key, left: event.Time}
		if at, late := g.gaveUp[event.Task]; late {
			o.late = max(event.Time-at, 1)
		}
		g.owners[g.last.Token] = o
	}
}

// Granted tells whether the answer gives the claim to who asked.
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
		LeaseUntil: s.virtual(document.Get(write.Document, "leaseUntil")),
	}
	g.records[write.Key] = after
	g.Claim = &Change[Claim]{&before, &after}
	for _, x := range g.Executions {
		if x.Token == after.Token && x.Token != "" && after.State == "C" {
			x.Completed = true
		}
	}
}
