package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/chaos"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaosrun"
	"github.com/fencepost-sim/fencepost/properties/mutants"
	"github.com/fencepost-sim/fencepost/properties/mutants/planting"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The command chaos does to real processes what scenarios do to simulated ones.

const chaosUsage = `  simrun chaos                   faults strike real processes: real signals and sockets, and the official driver
      --scenario NAME            kill a worker in the crash window of this scenario, and see the others recover; also one of your service
      --variant V                its configuration, one of "simrun list" (default at-least-once,ordered,3)
      --duration D               without a scenario: so long, drawn faults strike workers under load (default 30s)
      --workers N                how many (default 4)
      --seed N                   draws the faults, in the same order every time (default 1)
      --mongodb WHICH            model: the model of MongoDB, in a process of its own (default)
                                 mongodb://…: a replica set of yours; the run makes a database there, and drops it in the end.
                                 It leaves one that --database names, which must not have events of an engine yet
                                 env, or env=NAME: the same, read from FENCEPOST_MONGODB_URI or NAME
                                 local, or local=1: a throw-away replica set of three members, or one (needs mongod)
                                 container, or container=IMAGE: MongoDB in a container (default mongo:8)
      --worker COMMAND           your own service instead of the built-in worker; given twice, half of the processes run each.
                                 It gets its connection string in FENCEPOST_MONGODB_URI
      --replace                  … all begin with the first, and are replaced one by one by the second, as in a rolling upgrade
      --uri-env NAME             … or in this variable
      --database NAME            … if it works on a certain database (default: the one that its connection string names)
      --publish TOPIC=JSON       what is published for it, again and again; may be given several times
      --load COMMAND             … or a program that makes its events
      --mutant NAME              plant a bug in the workers (see simrun mutants), to see it found
      --save DIR                 where the records of rounds that fail are written (default found; it is made if needed)
      --report DIR               the result in formats for other programs, as of a scenario
`

// storm is what the command line of chaos asks for.
type storm struct {
	chaosrun.Config
	mutant *mutants.Mutant
	report string
}

func parseChaos(args []string) (s *storm, err error) {
	s = &storm{}
	s.Plan, s.Again = chaos.Plan{Workers: 4, Duration: 30 * time.Second, Seed: 1}, chaosAgain(args)
	flags := flag.NewFlagSet("simrun chaos", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	name := flags.String("scenario", "", "")
	variant := flags.String("variant", scenarios.DefaultVariant.String(), "")
	flags.Func("duration", "", func(text string) (err error) {
		if s.Plan.Duration, err = time.ParseDuration(text); err != nil || s.Plan.Duration < time.Second {
			return errors.New("allowed: a duration of a second and more, like 30s")
		}
		return nil
	})
	wholeNumber(flags, "workers", &s.Plan.Workers, 1, 100)
	seedNumber(flags, &s.Plan.Seed)
	flags.StringVar(&s.MongoDB, "mongodb", "model", "")
	flags.Func("worker", "", func(command string) error {
		s.Service.Workers = append(s.Service.Workers, command)
		return notBlank(command, "a shell command that runs your service")
	})
	flags.Func("publish", "", func(text string) error {
		topic, data, _ := strings.Cut(text, "=")
		s.Service.Events = append(s.Service.Events, chaos.Event{Topic: topic, Data: data})
		var document bson.D
		if err := bson.UnmarshalExtJSON([]byte(data), false, &document); err != nil || strings.TrimSpace(topic) == "" {
			return errors.New(`allowed: a topic and an object, like order.created={"number": 1}`)
		}
		return nil
	})
	switchFlag(flags, "replace", &s.Service.Replace)
	flags.StringVar(&s.Service.Load, "load", "", "")
	flags.StringVar(&s.Service.URIVariable, "uri-env", "", "")
	flags.StringVar(&s.Database, "database", "", "")
	mutant := flags.String("mutant", "", "")
	flags.StringVar(&s.Save, "save", "found", "")
	reportFolder(flags, &s.report)
	if err := parseFlags(flags, args); err != nil {
		return nil, err
	}
	if err := chaosrun.CheckMongoDB(s.MongoDB); err != nil {
		return nil, fmt.Errorf("%w: %w", errUsage, err)
	}
	s.Mutant = *mutant
	if s.mutant, err = lookupMutant(*mutant); err != nil {
		return nil, err
	}
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if err := s.checkService(given); err != nil {
		return nil, err
	}
	if !given["scenario"] {
		if given["variant"] {
			return nil, fmt.Errorf("%w: --variant goes with --scenario", errUsage)
		}
		return s, nil
	}
	others := []string{"duration", "seed", "workers"}
	if given["worker"] {
		others = []string{"duration", "seed", "variant", "replace"}
	}
	for _, other := range others {
		if given[other] {
			return nil, fmt.Errorf("%w: --%s does not go with --scenario", errUsage, other)
		}
	}
	if s.Scenario, err = scenarios.Lookup(*name); err != nil {
		return nil, err
	}
	if s.Variant, err = scenarios.ParseVariant(*variant); err != nil {
		return nil, err
	}
	if given["worker"] {
		var fault faults.Fault
		fault, err = chaos.Window(s.Scenario.Name)
		s.Plan.Faults = []faults.Fault{fault}
	} else {
		err = chaos.Fits(s.Scenario, s.Variant)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: --scenario: %w", errUsage, err)
	}
	return s, nil
}

// checkService refuses a service that has nothing to do, and work without a service.
func (s *storm) checkService(given map[string]bool) error {
	for _, other := range []string{"publish", "load", "uri-env", "replace"} {
		if given[other] && !given["worker"] {
			return fmt.Errorf("%w: --%s goes with --worker, which names your service", errUsage, other)
		}
	}
	switch {
	case given["worker"] && given["mutant"]:
		return fmt.Errorf("%w: --mutant is for the built-in worker, and does not go with --worker", errUsage)
	case s.Service.Replace && len(s.Service.Workers) < 2:
		return fmt.Errorf("%w: --replace needs another version; allowed: --worker OLD --worker NEW", errUsage)
	case given["worker"] && given["publish"] == given["load"]:
		return fmt.Errorf("%w: --worker needs events; allowed: either --publish TOPIC=JSON, or --load COMMAND", errUsage)
	}
	return nil
}

func notBlank(text, allowed string) error {
	if strings.TrimSpace(text) == "" {
		return errors.New("allowed: " + allowed)
	}
	return nil
}

func runChaos(args []string, out, problems io.Writer) (holds bool, err error) {
	s, err := parseChaos(args)
	if err != nil {
		return false, err
	}
	if s.mutant != nil && !planting.Here(s.mutant) {
		return elsewhere(s.mutant, append([]string{"chaos"}, args...), out, problems)
	}
	ctx, stop := untilStopped()
	defer stop()
	said, err := s.Run(ctx, out)
	if err != nil {
		return false, err
	}
	if s.report != "" {
		err = errors.Join(said.Write(s.report), sayReport(out, s.report))
	}
	return said.Holds(), err
}

// untilStopped lasts until somebody ends the command, or closes its terminal: the processes that it
// has started must not outlive it.
func untilStopped() (context.Context, context.CancelFunc) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // by nohup
		signals = append(signals, syscall.SIGHUP)
	}
	return signal.NotifyContext(context.Background(), signals...)
}

// work is the main function of a worker process.
func work(args []string) error {
	bug := scenarios.Bug{}
	if len(args) > 0 {
		mutant, err := lookupMutant(args[0])
		if err != nil {
			return err
		}
		bug = bugOf(mutant)
	}
	return chaos.Work(func(inner store.Store) store.Store {
		if bug.Decorate == nil {
			return inner
		}
		return bug.Decorate("", inner)
	})
}

// chaosAgain is the line that does the same.
func chaosAgain(args []string) string {
	line := self() + " chaos"
	for _, word := range args {
		if strings.ContainsAny(word, " \t\"'{}$&|;<>()*?") {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		line += " " + word
	}
	return line
}
