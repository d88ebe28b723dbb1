package servicetest

// Taking a run through the stages of its deploy. The first start of an application with a migration
// is such a stage too.

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// stage stops some processes, waits for them and for the migration, and then starts some.
type stage struct {
	// after counts the requests before it, unless it is atFault or atEnd.
	after         int
	stops, starts []string
	to            version
	migrates      bool
	// cause is that of the outcomes from then on. It is 0 for the first start.
	cause injection.Cause
}

// A stage can also begin at the plan's fault, or once the flow is over.
const atFault, atEnd = -1, math.MaxInt

// deploying is the part of a driver that follows the stages.
type deploying struct {
	// jobs has what each process runs. It lacks those that are to stay down.
	jobs map[string]job
	// stages has those to come. stage is the latest one, which has begun at staged.
	stages []stage
	stage  stage
	staged crashtable.Moment
	// phase takes the stage one step on. It is nil between two stages.
	phase func()
	// inFlight counts the steps that were sent when the plan's fault has begun a stage.
	inFlight int
	// stuck says why a stage does not end.
	stuck *outcome.Difference
}

// prepareStages decides what the processes run when the world starts them.
func (d *serviceDriver) prepareStages() {
	first := stage{migrates: d.resumes == nil}
	for _, role := range slices.Sorted(maps.Keys(d.service.Programs)) {
		first.starts = append(first.starts, d.replicasOf(role)...)
	}
	if deploy := d.script.deploy; deploy != nil {
		first.to = deploy.first
		d.stages = deploy.stages
		d.run.OnDeploy(d.deployAtFault)
	}
	d.stage = first
	d.jobs = map[string]job{}
	if d.needsMigration() {
		d.jobs[first.starts[0]] = job{first.to, true}
		d.phase = d.awaitMigration
		return
	}
	for _, name := range first.starts {
		d.jobs[name] = job{version: first.to}
	}
}

// replicasOf lists those that get requests. The references and the deploys have only the first.
func (d *serviceDriver) replicasOf(role string) []string {
	if d.probe != nil || d.script.deploy != nil {
		return []string{role}
	}
	return d.service.replicasOf(role)
}

func (d *serviceDriver) needsMigration() bool {
	return d.stage.migrates && isSet(d.service.program("", job{d.stage.to, true}, d.from))
}

func (d *serviceDriver) isDeploying() bool { return d.phase != nil }

// isStageDue is asked when the last step has had the time for its work.
func (d *serviceDriver) isStageDue() bool {
	if len(d.stages) == 0 || d.stages[0].after == atFault {
		return false
	}
	sent := 0
	for _, s := range d.steps {
		sent += len(s.deliveries)
	}
	return sent >= d.stages[0].after || d.isWorkloadOver()
}

func (d *serviceDriver) deployAtFault() {
	if len(d.stages) > 0 && d.stages[0].after == atFault && !d.isDeploying() {
		d.inFlight = len(d.sentSteps())
		d.beginStage()
		d.stopProcesses()
	}
}

func (d *serviceDriver) deployBetweenSteps() {
	d.beginStage()
	d.run.Act(fmt.Sprint("begins to deploy ", d.stage.to), d.stopProcesses)
}

func (d *serviceDriver) beginStage() {
	d.stage = d.stages[0]
	d.stages = d.stages[1:]
	d.staged = crashtable.Moment{Time: d.run.Now}
	d.phase = d.awaitExits
	d.run.Deploying(d.staged)
}

func (d *serviceDriver) stopProcesses() {
	for _, name := range d.stage.stops {
		delete(d.jobs, name)
		d.run.Stop(name)
	}
}

// stepStage is called at each tick of a stage.
func (d *serviceDriver) stepStage() {
	if d.stage.cause != 0 {
		d.run.Deploying(d.staged)
	}
	d.phase()
	if d.stuck != nil {
		d.failStage()
	}
}

func (d *serviceDriver) awaitExits() {
	switch {
	case len(d.live(d.stage.stops)) > 0:
	case d.needsMigration():
		d.launch(job{d.stage.to, true}, d.stage.starts[:1])
		d.phase = d.awaitMigration
	default:
		d.launchPrograms()
	}
}

// awaitMigration waits for a process that has exited with 0. After a failure it runs again.
func (d *serviceDriver) awaitMigration() {
	switch host := d.stage.starts[0]; {
	case d.run.IsGone(host) && d.run.WasKilled(host): // by a crash without a restart
		d.launch(d.jobs[host], []string{host})
	case len(d.live(d.stage.starts)) == 0:
		d.launchPrograms()
	case d.isStageOverdue():
		d.getStuck("the migration fails", host)
	}
}

func (d *serviceDriver) launchPrograms() {
	d.launch(job{version: d.stage.to}, d.stage.starts)
	d.phase = d.awaitStarts
}

func (d *serviceDriver) launch(j job, processes []string) {
	text := fmt.Sprintf("starts %s of %s", j.version, strings.Join(processes, ", "))
	switch {
	case j.migrates:
		text = "runs the migration on " + processes[0]
	case d.script.deploy == nil:
		text = "starts " + strings.Join(processes, ", ")
	}
	d.run.Act(text, func() {
		for _, name := range processes {
			d.moveFiles(name, j)
			d.jobs[name] = j
			d.run.Launch(name)
		}
	})
}

// awaitStarts waits until each process has run for as long as a start takes, or has finished.
func (d *serviceDriver) awaitStarts() {
	starting := slices.DeleteFunc(d.live(d.stage.starts), func(name string) bool { return d.run.Uptime(name) >= startUp })
	switch {
	case len(starting) == 0:
		d.phase = nil
	case d.isStageOverdue():
		d.getStuck(d.run.Subject.ReplicasOf(starting[0])[0]+" cannot start", starting[0])
	}
}

// isStageOverdue lets a process wait for a lease of its predecessor, or for the end of a fault.
func (d *serviceDriver) isStageOverdue() bool {
	since := d.staged.Time + crashtable.GracePeriod + startUp
	if d.stage.cause == 0 {
		since += d.run.Calm()
	}
	return d.run.Now > since+patience*d.recovery
}

func (d *serviceDriver) getStuck(line, process string) {
	d.stuck = &outcome.Difference{Class: outcome.Failed, Line: line}
	if words := d.run.LastWords(process); words != "" {
		d.stuck.Diff = []string{"  " + clip.To(redact.Text(words), 400)}
	}
}

func (d *serviceDriver) failStage() {
	d.judged = true
	stuck := outcome.Outcome{*d.stuck}
	switch {
	case d.probe != nil:
		d.probe.stageErr = errors.New(strings.TrimSuffix(stuck.Line()+": "+strings.TrimSpace(strings.Join(stuck.Diff(), "")), ": "))
	case d.script.deploy != nil:
		d.judgeDeploy(stuck, true)
	default:
		d.verdicts = d.judge(stuck, nil)
	}
}
