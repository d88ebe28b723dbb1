package player

// Single faults, as in the simulation: a round without a fault shows which steps a service takes,
// and then each fault is injected once at each of them.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// visit is a step that a worker has taken.
type visit struct {
	point   string
	command bool // false for a step of a handler
	// effective is false for a write that has matched nothing, as most polls do.
	effective, writes bool
	own               bool // it works on a collection of the service, and not of its queue
	inTransaction     bool // it is a write in a transaction
}

// singleFault is a kind of fault at one position. Its span is in halves of a lease.
type singleFault struct {
	kind       faults.Kind
	position   faults.Position
	halfLeases int
	at         func(visit) bool
}

func atAny(visit) bool       { return true }
func atCommand(v visit) bool { return v.command }
func atWrite(v visit) bool   { return v.writes }
func atChange(v visit) bool  { return v.writes && v.effective }

// singleFaults leaves out what equals another entry: a crash after a read is one before it.
var singleFaults = []singleFault{
	{faults.Crash, faults.Before, 0, atAny},
	{faults.Crash, faults.After, 0, atChange},
	{Restart, faults.Before, 0, atAny},
	{faults.Freeze, faults.After, 3, func(v visit) bool { return v.effective }},
	{faults.Stall, faults.Before, 3, atCommand},
	{faults.Partition, faults.Before, 3, atCommand},
	{faults.LoseCall, faults.Before, 0, atCommand},
	{faults.LoseReply, faults.Unanswered, 0, atChange},
	{faults.LateCommand, faults.Before, 1, atWrite},
	{faults.Conflict, faults.Before, 0, func(v visit) bool { return v.inTransaction }},
	{faults.Refuse, faults.Before, 0, atCommand},
}

// singlePatience lets a fault wait for a command that the worker sends only now and then.
const singlePatience = 4 * time.Second

// Scenes returns the trials without a fault. Together they lead a worker through its usual steps.
func (b *Bench) Scenes() []Trial {
	// By pigeonhole, some worker is offered more events than it may run at once.
	workers := len(b.run.processes) - 1
	backlog := workers * (max(1, b.run.options.Service.Concurrency) + 1)
	scenes := []Trial{{Name: oneEvent}, {Name: "a backlog", Events: backlog, script: script{hold: backlogHold}}}
	b.run.record.mu.Lock()
	defer b.run.record.mu.Unlock()
	if len(b.run.record.callers) == 0 && len(b.run.life().Starts) == 0 { // no handler follows a script
		return scenes
	}
	return append(scenes,
		Trial{Name: "a failing handler", script: script{fails: true}},
		Trial{Name: "a slow handler", script: script{leases: 2}},
	)
}

// oneEvent is the scene in which the data shows best what a fault has done. The protocol's commands
// get their faults in a backlog instead, since the rows have one event already.
const oneEvent = "one event"

// WithCommonSteps returns the first round, with only the injection points that all have reached. A
// new worker sends some commands that no later trial would see again.
func WithCommonSteps(rounds []*Round) *Round {
	common := *rounds[0]
	common.visits = slices.DeleteFunc(slices.Clone(common.visits), func(v visit) bool {
		return slices.ContainsFunc(rounds, func(round *Round) bool {
			return !slices.ContainsFunc(round.visits, func(other visit) bool { return other.point == v.point })
		})
	})
	return &common
}

// SingleFaults returns the trials for the scenes, given the round of each. A command gets its
// faults in the first scene that has sent it, and a handler in every scene.
func SingleFaults(scenes []Trial, rounds []*Round) (trials []Trial) {
	lease := rounds[0].Lease
	planned := map[faults.Fault]bool{}
	for i, scene := range scenes {
		for _, v := range rounds[i].visits {
			if scene.Name == oneEvent && !v.own && !rounds[i].Foreign {
				continue
			}
			for _, single := range singleFaults {
				fault := single.faultAt(v.point, lease)
				if !single.at(v) || (v.command && planned[fault]) {
					continue
				}
				planned[fault] = true
				trial := scene
				trial.Name = fmt.Sprintf("%s %s %s, with %s", fault.Kind, fault.Position, fault.Point, scene.Name)
				trial.faults = []faults.Fault{fault}
				trial.Patience = singlePatience
				trial.skipsProbe = fault.Kind == faults.Crash // the rows show that a new process takes work
				trials = append(trials, trial)
			}
		}
	}
	return trials
}

// CrashesInBatch returns a crash after each write and call of a round, with several events. A
// worker that takes them together may end one that it has not handled.
func CrashesInBatch(plain *Round) (trials []Trial) {
	for _, v := range plain.visits {
		if atChange(v) && v.command {
			trials = append(trials, Trial{
				Name: fmt.Sprintf("crash after %s, with three events", v.point), Events: 3,
				faults: []faults.Fault{crashAt(faults.After, v.point)},
			})
		}
	}
	return trials
}

func (s singleFault) faultAt(point string, lease time.Duration) faults.Fault {
	span := time.Duration(s.halfLeases) * lease / 2
	if s.kind == faults.Crash {
		span = restartAfter
	}
	return faults.Fault{Kind: s.kind, Process: faults.AnyProcess, Point: point, Position: s.position, Occurrence: 1, Span: span}
}

// noteVisit remembers a step of a worker. Steps that only a starting worker takes are left out,
// since no trial reaches them again, and so is the end of a handler, which its next command covers.
func (r *record) noteVisit(l *incarnation, v visit) {
	atStart := strings.HasPrefix(v.point, "startup.") || strings.HasPrefix(v.point, "subscription.")
	if l.name == publisher || v.point == "" || v.point == protocol.HandlerEnd || atStart {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.IndexFunc(r.visits, func(known visit) bool { return known.point == v.point })
	if i < 0 {
		r.visits = append(r.visits, v)
	} else if v.effective {
		r.visits[i] = v
	}
}
