package crashtable

// What a driver needs in order to replace the workers by another version of themselves.
//
// Any restart can do harm, which the other rows report. So each run with a deploy has a control
// run, whose deploy changes no version. Only what the control run lacks is due to the change.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/diagnose"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Program is simtest.Program.
type Program struct {
	Main    func()
	Package string
	Args    []string
	Env     []string
	Dir     string
}

// IsOfRestart reports whether the control run has a violation too.
func (r *Run) IsOfRestart(v finding.Violation) bool {
	return slices.Contains(r.Usual.Restart.Violated, v.Property)
}

// OnDeploy sets the effect of faults.Deploy.
func (r *Run) OnDeploy(begin func()) {
	r.world.Deploy = func() {
		r.advance(r.world.Now())
		begin()
	}
}

// Deploying is called at each tick of a deploy. Deadlines count from its end, as from a fault's.
func (r *Run) Deploying(since Moment) {
	isThis := func(in history.Injection) bool { return in.Fault.Kind == faults.Deploy && in.At == since }
	r.injections = slices.DeleteFunc(r.injections, isThis)
	r.inject(history.Injection{Fault: faults.Fault{Kind: faults.Deploy, Span: r.Now - since.Time}, At: since})
}

// Act makes the observer change the world after its step, with a line in the timeline.
func (r *Run) Act(text string, apply func()) { r.next = append(r.next, action{"▶ " + text, apply}) }

// Stop sends SIGTERM to a worker, and SIGKILL after GracePeriod. Call it from Act or OnDeploy.
func (r *Run) Stop(worker string) {
	if r.IsAlive(r.Current(worker)) {
		r.world.Process(worker).Retire()
	}
}

// Launch starts a worker that is gone. Call it from Act.
func (r *Run) Launch(worker string) { r.world.Process(worker).Start() }

// Uptime returns for how long a worker has run, or 0 if it is dead.
func (r *Run) Uptime(worker string) time.Duration {
	if !r.IsAlive(r.Current(worker)) {
		return 0
	}
	return r.Now - r.startedAt[worker]
}

// WasKilled reports whether a fault has ended the last incarnation of a worker that is dead.
func (r *Run) WasKilled(worker string) bool {
	kills := func(i history.Interval) bool { return i.Is(history.Kills) && i.Actor == r.Current(worker) }
	return slices.ContainsFunc(r.Faults, kills)
}

// LastWords returns the last error of a worker, and the last line that it has printed.
func (r *Run) LastWords(worker string) string {
	return strings.TrimPrefix(diagnose.LastWords(r.world.Journal(), r.world.Process(worker).Index()), "; ")
}

// IsCrashLooping reports whether a worker exits with an error at each start.
func (r *Run) IsCrashLooping(worker string) bool {
	return diagnose.CrashLooping(r.world.Journal(), r.world.Process(worker).Index())
}

// Output returns the lines that the processes have printed, each after the name of its process.
func (r *Run) Output() (lines []string) {
	j := r.world.Journal()
	for _, output := range j.Output {
		for line := range strings.Lines(output.Text) {
			if line = strings.TrimSpace(line); line != "" && !output.Note {
				lines = append(lines, j.ProcessName(output.Process)+": "+line)
			}
		}
	}
	return lines
}

// deployAt begins a deploy when a call has had its effect, and also before one that others can see.
// With kills, the process does not get to finish what it has begun, as when its grace period runs
// out.
func (p *Planner) deployAt(deed Deed, kills bool) {
	p.add(sigterm, deed.Site, faults.Deploy, faults.Unanswered, 0)
	if deed.Changes {
		p.add(sigterm, deed.Site, faults.Deploy, faults.Before, 0)
	}
	if kills && deed.Changes {
		both := []faults.Fault{deed.Fault(faults.Deploy, faults.Unanswered), deed.Fault(faults.Crash, faults.Unanswered)}
		p.addFaults(crash, []search.Site{deed.Site, deed.Site}, both)
	}
}
