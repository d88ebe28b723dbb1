package player

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// stages takes the programs through the stages of a deploy. The first start of an application with
// a migration is such a stage too.
type stages struct {
	player *Player
	run    *crashtable.Run
	// hasOld says that the old version may run.
	hasOld bool
	// jobs has what each process runs. It lacks those that are to stay down.
	jobs map[string]job
	// latest has begun at began.
	latest scene.Stage
	began  crashtable.Moment
	// phase takes the stage one step on. It is nil between two stages.
	phase func()
	// unmigrated is the state before the upgrade that is under way. It has no Records otherwise.
	unmigrated outcome.Listing
}

// init decides what the processes run when the world starts them. versions may be nil.
func (s *stages) init(p *Player, versions *scene.Versions) {
	*s = stages{player: p, run: p.Run, hasOld: versions != nil, jobs: map[string]job{}}
	s.latest.Migrates = p.options.Resumes == nil
	for _, role := range slices.Sorted(maps.Keys(p.app.Programs)) {
		s.latest.Starts = append(s.latest.Starts, p.app.serving(role)...)
	}
	if s.hasOld {
		s.latest.To = versions.First
		p.Run.OnDeploy(p.workload.deployAtFault)
	}
	if s.needsMigration() {
		s.jobs[s.latest.Starts[0]] = s.migration()
		s.phase = s.awaitMigration
		return
	}
	for _, name := range s.latest.Starts {
		s.jobs[name] = job{version: s.latest.To}
	}
}

// exec adds a process whose program depends on how far the run has come.
func (s *stages) exec(name, role string) {
	candidates := []job{{scene.Current, false}, {scene.Current, true}}
	if s.hasOld {
		candidates = append(candidates, job{scene.Old, false}, job{scene.Old, true})
	}
	var jobs []job
	var programs []crashtable.Program
	for _, j := range candidates {
		if program := s.player.app.program(role, j); isSet(program) {
			jobs = append(jobs, j)
			programs = append(programs, crashtable.Program(program))
		}
	}
	s.run.Exec(name, programs, func() (index int) {
		s.run.Inspect(func(crashtable.Moment) {
			index = -1
			if j, isOn := s.jobs[name]; isOn {
				index = slices.Index(jobs, j)
			}
		})
		return index
	})
}

func (s *stages) migration() job { return job{version: s.latest.To, migrates: true} }

func (s *stages) needsMigration() bool {
	return s.latest.Migrates && isSet(s.player.app.program("", s.migration()))
}

func (s *stages) isUnderWay() bool { return s.phase != nil }

// endUpgrade is called before the client goes on, or else once the new version has had Recovery for
// a migration in the background.
func (s *stages) endUpgrade() {
	if s.unmigrated.Records == nil {
		return
	}
	if migrated, err := s.player.read(); err == nil {
		deploy := &s.player.seen.Deploy
		deploy.Upgrades = append(deploy.Upgrades, outcome.Upgrade{Before: s.unmigrated, After: migrated})
	}
	s.unmigrated = outcome.Listing{}
}

func (s *stages) beginBetweenSteps(stage scene.Stage) {
	s.endUpgrade()
	if stage.To == scene.Current {
		s.unmigrated, _ = s.player.read() // after an error, nothing counts as migrated
	}
	s.begin(stage)
	s.run.Act(fmt.Sprint("begins to deploy ", stage.To), s.stopProcesses)
}

func (s *stages) begin(stage scene.Stage) {
	s.latest = stage
	s.began = crashtable.Moment{Time: s.run.Now}
	s.phase = s.awaitExits
	s.run.Deploying(s.began)
}

func (s *stages) stopProcesses() {
	for _, name := range s.latest.Stops {
		delete(s.jobs, name)
		s.run.Stop(name)
	}
}

// step is called at each tick of a stage.
func (s *stages) step() {
	if s.latest.Cause.IsDeploy() {
		s.run.Deploying(s.began)
	}
	s.phase()
}

func (s *stages) awaitExits() {
	switch {
	case len(s.player.Live(s.latest.Stops)) > 0:
	case s.needsMigration():
		s.launch(s.migration(), s.latest.Starts[:1])
		s.phase = s.awaitMigration
	default:
		s.launchPrograms()
	}
}

// awaitMigration waits for a process that has exited with 0. After a failure it runs again.
func (s *stages) awaitMigration() {
	switch host := s.latest.Starts[0]; {
	case s.run.IsGone(host) && s.run.WasKilled(host): // by a crash without a restart
		s.launch(s.jobs[host], []string{host})
	case len(s.player.Live(s.latest.Starts)) == 0:
		s.launchPrograms()
	case s.isOverdue():
		s.fail(outcome.MigrationFails, host)
	}
}

func (s *stages) launchPrograms() {
	s.launch(job{version: s.latest.To}, s.latest.Starts)
	s.phase = s.awaitStarts
}

func (s *stages) launch(j job, processes []string) {
	text := "starts " + strings.Join(processes, ", ")
	switch {
	case j.migrates:
		text = "runs the migration on " + processes[0]
	case s.hasOld:
		text = fmt.Sprintf("starts %s of %s", j.version, strings.Join(processes, ", "))
	}
	s.run.Act(text, func() {
		for _, name := range processes {
			s.moveFiles(name, j)
			s.jobs[name] = j
			s.run.Launch(name)
		}
	})
}

// moveFiles lets a job find what the other version has written into its Program.Dir, which is
// another folder of the machine.
func (s *stages) moveFiles(name string, j job) {
	app := s.player.app
	role := s.run.Subject.ReplicasOf(name)[0]
	if !s.hasOld || app.program(role, job{scene.Old, j.migrates}).Dir == app.program(role, job{scene.Current, j.migrates}).Dir {
		return
	}
	from, to := app.From.Checkout, app.From.Root
	if j.version == scene.Old {
		from, to = to, from
	}
	hooks.Runtime.Outside(func() {
		if err := s.run.Storage.Disk(name).Move(from, to); err != nil {
			s.run.Refuse(fmt.Errorf("servicetest: the files of %s cannot be handed to %s: %w", name, j.version, err))
		}
	})
}

// awaitStarts waits until each process has run for as long as a start takes, or has finished.
func (s *stages) awaitStarts() {
	starting := slices.DeleteFunc(s.player.Live(s.latest.Starts), func(name string) bool { return s.run.Uptime(name) >= traffic.StartUp })
	switch {
	case len(starting) == 0:
		s.phase = nil
	case s.isOverdue():
		s.fail(outcome.CannotStart, starting[0])
	}
}

// isOverdue lets a process wait for a lease of its predecessor, or for the end of a fault.
func (s *stages) isOverdue() bool {
	since := s.began.Time + crashtable.GracePeriod + traffic.StartUp
	if !s.latest.Cause.IsDeploy() {
		since += s.run.Calm()
	}
	return s.run.Now > since+Patience*s.player.Recovery
}

func (s *stages) fail(kind outcome.Kind, process string) {
	p := s.player
	lastWords := clip.To(redact.Text(s.run.LastWords(process)), 400)
	p.seen.Stage = &observed.Failure{Kind: kind, Subject: s.run.Subject.ReplicasOf(process)[0], Text: lastWords}
	p.end(p.observe())
}
