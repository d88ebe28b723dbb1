package player

// The programs of a run: a user's service, or the built-in worker.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/builtin"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Service is a worker of a queue, in any language. It runs until SIGTERM, and is
// restarted if it exits.
type Service struct {
	// Workers are shell commands. Several are assigned round-robin, like the versions in a rolling
	// upgrade. Without any, the built-in worker runs.
	Workers []string
	// Replace starts all workers with the first command, and then upgrades them one by one to each
	// later command.
	Replace bool
	// Load is a shell command that publishes events, directly or through the workers, until
	// SIGTERM. Without it, Events are published repeatedly.
	Load   string
	Events []builtin.Event
	// Publisher is a shell command that publishes the events of one trial and exits, in place of
	// Events. See EventsVariable.
	Publisher string
	// Setup is a shell command that prepares an empty database, as migrations do.
	Setup string
	// Routes says how its outside calls arrive, and who answers them.
	Routes provider.Routes
	// Queue corrects what is proposed of a foreign queue.
	Queue queue.Corrections
	// Ignored has the collections and fields that are not compared. It may be nil.
	Ignored *outcome.Ignored
	// URIVariable is the environment variable in which the programs expect the connection string.
	// Without it they get all the usual ones.
	URIVariable string
	// RedisVariables and PostgresVariables get the connection string of a private server. Without
	// any, there is no such server.
	RedisVariables, PostgresVariables []string
	// Concurrency is how many handlers of a topic a worker may run at once. Zero means unknown.
	Concurrency int
	// Unguarded accepts that its direct connections may reach real servers.
	Unguarded bool
}

// IsBuiltIn reports whether the workers are simrun's own, which report what their engine does.
func (s *Service) IsBuiltIn() bool { return len(s.Workers) == 0 }

// EventsVariable is the environment variable that tells a Publisher how many events to publish to
// each topic.
const EventsVariable = "FENCEPOST_EVENTS"

func (r *Run) addPrograms(workers int) {
	s := r.options.Service
	for i := range workers {
		name := fmt.Sprintf("worker-%d", i+1)
		if s.IsBuiltIn() {
			r.Add(name, r.builtInCommand)
		} else {
			r.Add(name, func(p *rig.Process) *exec.Cmd { return r.shellCommand(p, r.version(i)) }).IsGuarded = true
		}
	}
	if s.IsBuiltIn() || len(s.Events) > 0 {
		r.publisher = r.Add(history.Publisher, r.builtInCommand)
		r.publisher.RunsOnce = r.options.HasTrials
		return
	}
	r.publisher = r.Add(history.Publisher, func(p *rig.Process) *exec.Cmd { return r.shellCommand(p, cmp.Or(s.Load, s.Publisher)) })
	r.publisher.IsGuarded = true
	r.publisher.RunsOnce = s.Publisher != ""
}

// setupTime is how long Service.Setup may take.
const setupTime = 10 * time.Minute

// SetUp runs Service.Setup before any other program has started. It is guarded as a publisher is.
func (r *Run) SetUp() error {
	setup := r.Add(history.Publisher, func(p *rig.Process) *exec.Cmd { return r.shellCommand(p, r.options.Service.Setup) })
	setup.IsGuarded = true
	setup.RunsOnce = true
	r.isSettingUp.Store(true)
	defer r.isSettingUp.Store(false)
	setup.Start()
	inTime, err := r.Wait(setupTime, setup.IsDone)
	switch {
	case errors.Is(err, rig.ErrPublisher):
		return fmt.Errorf("%w: the command of --setup has failed%s\n%s", rig.ErrWorker, setup.Stderr(), r.ConnectAdvice())
	case err == nil && !inTime:
		return fmt.Errorf("%w: the command of --setup has not exited within %v; let it close its connections%s", rig.ErrWorker, setupTime, setup.Stderr())
	}
	return err
}

// Publisher returns the program that publishes.
func (r *Run) Publisher() *rig.Program { return r.publisher }

// Workers returns the other programs, as far as LimitWorkers allows.
func (r *Run) Workers() []*rig.Program { return r.Programs[:r.workers.Load()] }

// LimitWorkers makes the run do without its further workers, which must not have started.
func (r *Run) LimitWorkers(count int) { r.workers.Store(int64(count)) }

// version returns the i-th worker's command.
func (r *Run) version(i int) string {
	s := r.options.Service
	if s.Replace {
		return s.Workers[min(int(r.upgrades[i].Load()), len(s.Workers)-1)]
	}
	return s.Workers[i%len(s.Workers)]
}

// Upgrade restarts a worker with the service's next command.
func (r *Run) Upgrade(worker *rig.Program) {
	r.upgrades[worker.Index-1].Add(1)
	worker.Terminate(false)
}

func (r *Run) shellCommand(p *rig.Process, line string) *exec.Cmd {
	command := exec.CommandContext(r.Context, "sh", "-c", line)
	command.Env = append(os.Environ(), history.HandlerVariable+"="+p.ReportURL()+handlerPath)
	if p.IsPublisher() {
		command.Env = append(command.Env, fmt.Sprint(EventsVariable, "=", r.director.Jobs()))
	}
	for _, variable := range rig.URIVariables(r.options.Service.URIVariable) {
		command.Env = append(command.Env, variable+"="+p.URI())
	}
	return command
}

func (r *Run) builtInCommand(p *rig.Process) *exec.Cmd {
	job := builtin.Job{
		Reports: p.ReportURL(), Publisher: p.IsPublisher(), Workload: r.options.Workload,
		Told: r.Journal.Published(r.options.Workload.Topics),
	}
	if len(r.options.Service.Events) > 0 {
		job.Events = r.options.Service.Events
		job.Times = r.director.Jobs()
		if prefixes := r.Journal.Prefixes(); len(prefixes) == 1 {
			job.Prefix = prefixes[0]
		}
	}
	encoded, err := json.Marshal(job)
	if err != nil {
		panic(err) // it is plain data
	}
	command := exec.CommandContext(r.Context, r.options.Self[0], r.options.Self[1:]...)
	command.Env = append(os.Environ(), rig.URIVariable+"="+p.URI(), builtin.JobVariable+"="+string(encoded))
	if _, err := command.StdinPipe(); err != nil { // see builtin.EndWithParent
		panic(err)
	}
	return command
}
