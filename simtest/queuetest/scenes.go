package queuetest

// The fixed workloads, on which kept plans depend: the scenes of the rows, and the sequence of a
// plan without a scene. A scene for one job of that sequence plays it up to this job, since some
// bugs need a worker that has run other jobs before. A new workload belongs in generated.go.

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// The rows of the table.
const (
	duringEnqueue = "during enqueue"
	claimed       = "claimed"
	inHandler     = "in the handler"
	afterEffect   = "after the effect"
	afterError    = "after an error"
	inBacklog     = "in a backlog"
	atStartUp     = "at start-up"
	whileDelayed  = "while delayed"
	afterPanic    = "after a panic"
	inLongJob     = "in a long job"
)

// shortJob is off the usual periods of timers.
const shortJob = 1370 * time.Millisecond

// script is what the handlers do with a job.
type script struct {
	description string
	// after is when a scene releases the job, counted from its first one. delay is the job's own.
	after, delay time.Duration
	// takes is the time of an attempt. lastTakes, if set, is that of one which succeeds.
	takes, lastTakes time.Duration
	// errors is how many attempts fail before one succeeds. panics makes them panic.
	errors int
	panics bool
	// lingers makes a handler go on while another job waits although there is room for it.
	lingers bool
	// checks marks a job that is enqueued once the faults are over.
	checks bool
}

const always = math.MaxInt

var (
	plain       = script{description: "succeeds", takes: shortJob}
	failsOnce   = script{description: "fails once", takes: shortJob, errors: 1}
	alwaysFails = script{description: "always fails", takes: shortJob, errors: always}
	later       = script{description: "shows that the queue still works", takes: shortJob, checks: true}
)

func (c Claims) longJob() script { return script{description: "takes long", takes: c.longestJob()} }

// sequence lists the jobs of a run without a scene. Each is enqueued when the last one has ended.
func (c Claims) sequence() []script {
	if c.MaxAttempts > 1 {
		return []script{plain, failsOnce, alwaysFails, c.longJob()}
	}
	return []script{plain, failsOnce, c.longJob()}
}

type scene struct {
	crashtable.Scene
	jobs []script
	// secondStart is when the second worker starts.
	secondStart time.Duration
	// age is the least time for which the workers have run before the first of jobs, after startUp.
	age   time.Duration
	spans func(*driver) []crashtable.Span
}

func newScene(name string, spans func(*driver) []crashtable.Span, jobs []script, windows ...string) scene {
	return scene{Scene: crashtable.Scene{Name: name, Windows: windows}, jobs: jobs, spans: spans}
}

func (c Claims) scenes() []scene {
	scenes := []scene{
		newScene("one-job", (*driver).jobSpans, []script{plain}, duringEnqueue, claimed, inHandler, afterEffect),
		newScene("retry", (*driver).jobSpans, []script{failsOnce}, afterError),
	}
	if c.MaxAttempts > 1 {
		scenes = append(scenes, newScene("last-attempt", (*driver).jobSpans, []script{alwaysFails}, afterError))
	}
	scenes = append(scenes, c.longJobScene(), c.backlog(), startUpScene())
	if c.Delays {
		// The delay outlasts the leases, and any window in which a queue treats a job as due soon.
		delayed := script{description: "is delayed", takes: shortJob, delay: max(10*time.Second, c.Recovery*5/4).Round(time.Second)}
		scenes = append(scenes, newScene("delay", (*driver).delaySpans, []script{delayed}, whileDelayed))
	}
	if c.SurvivesPanics {
		panics := script{description: "panics once", takes: shortJob, errors: 1, panics: true}
		scenes = append(scenes, newScene("panic", (*driver).panicSpans, []script{panics}, afterPanic))
	}
	if c.KeepsJobs {
		// An error of one renewal may have to add up over many before it costs the lease.
		endures := script{description: "takes very long", takes: cmp.Or(c.LongestJob, 10*c.Recovery)}
		scenes = append(scenes, newScene("many-renewals", (*driver).renewalSpans, []script{endures}, inLongJob))
	}
	return scenes
}

// longJobScene begins once all periodic work has had its first turn. The other scenes begin early,
// so they would miss a reaper that runs only once.
func (c Claims) longJobScene() scene {
	s := newScene("long-job", (*driver).jobSpans, []script{c.longJob()}, inHandler)
	s.age = c.Recovery
	return s
}

// backlog is a burst of long and short jobs. The workers poll out of step, so that one tends to get
// both long ones. The last job comes while those run, and shows whether a busy worker fetches.
func (c Claims) backlog() scene {
	long := script{description: "takes long", takes: min(c.longestJob(), 8*time.Second), lingers: true}
	straggler := plain
	straggler.after = gap
	s := newScene("backlog", (*driver).backlogSpans, []script{long, long, plain, plain, plain, straggler}, inBacklog)
	s.secondStart = 730 * time.Millisecond
	return s
}

// startUpScene has no job of its own. One worker is the first of its queue, and the other joins.
func startUpScene() scene {
	s := newScene("start-up", (*driver).startSpans, nil, atStartUp)
	s.secondStart = 2 * time.Second
	return s
}

// leadIn returns the jobs of the sequence that run before those of the scene, one after the other.
// The user's own checks may expect the whole sequence, in its order and before any other job.
func (d *driver) leadIn() []script {
	sequence := d.sequence()
	switch {
	case len(d.scene.jobs) == 0:
		return nil
	case d.run.IsScripted() && slices.Contains(sequence, d.scene.jobs[0]):
		return sequence[:slices.Index(sequence, d.scene.jobs[0])]
	case d.run.HasOwnChecks():
		return sequence
	}
	return nil
}

// staged returns the jobs of the scene itself that have been released.
func (d *driver) staged() []*job {
	if d.began == 0 {
		return nil
	}
	jobs := d.jobs[len(d.leadIn()):]
	return jobs[:min(len(jobs), len(d.scene.jobs))]
}

// subject describes the table of the scenes.
func (c Claims) subject(scenes []scene) crashtable.Subject {
	subject := crashtable.Subject{
		Title: "job queue", Guarantees: c.guarantees(), Rules: c.rules(), Invariants: c.invariants(),
		Safety: c.safety(), Liveness: []history.Checker{history.Finished}, Manners: history.Manners,
		Workers: [][]string{workers}, Helpers: []string{producer, observer}, CrashIn: inHandler, OutageIn: inHandler,
	}
	for _, s := range scenes {
		subject.Scenes = append(subject.Scenes, s.Scene)
	}
	return subject
}

// sceneNamed returns nil for the run without a scene.
func sceneNamed(scenes []scene, name string) *scene {
	if i := slices.IndexFunc(scenes, func(s scene) bool { return s.Name == name }); i >= 0 {
		return &scenes[i]
	}
	return nil
}
