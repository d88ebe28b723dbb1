package main

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/chaos"
	"github.com/fencepost-sim/fencepost/internal/chaos/builtin"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/chaos/storm"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/scenarios"
)

type chaosOptions struct {
	chaos.Config
	scenario, variant, report string
	mutant                    *mutants.Mutant
}

func (s *chaosOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "chaos",
		Short: "Inject faults into real processes",
		Long: `It runs built-in workers, or your service, with real signals and sockets.

Values of --mongodb:
  model               the MongoDB model, in a process of its own
  local, local=1      a temporary replica set of 3 members, or 1; needs mongod
  container[=IMAGE]   MongoDB in a container (default mongo:7); needs Docker
  env[=NAME]          the URI in FENCEPOST_TEST_MONGODB_URI, or in NAME
  mongodb://...       your replica set; a database is created and dropped`,
		Example: `  simrun chaos --scenario crash-after-side-effect
  simrun chaos --worker ./billing --publish 'order.created={"number": 1}'`,
		Args:    noArguments,
		PreRunE: s.check,
		RunE:    s.run,
	}
	f := flagSet{cmd}
	s.define(f)
	f.quiet()
	return cmd
}

func (s *chaosOptions) define(f flagSet) {
	s.Plan = storm.Plan{Workers: 4, Duration: 30 * time.Second, Seed: 1}
	s.MongoDB, s.Save, s.variant = "model", "found", scenarios.DefaultVariant.String()
	f.text(&s.scenario, "scenario", "NAME", "inject this scenario's fault, not random ones", scenarioNames()...)
	f.text(&s.variant, "variant", "V", "the scenario's configuration")
	f.duration(&s.Plan.Duration, "duration", "how long random faults are injected")
	f.number(&s.Plan.Workers, "workers", 1, 100, "number of worker processes")
	f.seed(&s.Plan.Seed, "random seed of the fault sequence")
	f.text(&s.MongoDB, "mongodb", "WHICH", "the server; see above")
	f.toggle(&s.StepDown, "step-down", "let the primary step down although your server has other data")
	defineService(f, &s.Config)
	f.toggle(&s.Service.Replace, "replace", "rolling upgrade from the first --worker to the second")
	f.text(&s.Service.Load, "load", "COMMAND", "program that publishes the load")
	f.text(&s.Save, "save", "DIR", "folder for the records of failed rounds")
	f.mutant(&s.mutant)
	f.report(&s.report)
}

// serviceFlags are those of defineService that need --worker.
var serviceFlags = []string{
	"publish", "uri-env", "concurrency", "known", "ignore", "url-env", "mock", "allow",
	"idempotency-header", "idempotency-field", "idempotency-window", "idempotency-scope", "unguarded",
}

// defineService defines the flags that describe a user's service.
func defineService(f flagSet, s *chaos.Config) {
	f.custom("worker", "COMMAND", "", "your service; repeat it to mix versions", func(command string) error {
		s.Service.Workers = append(s.Service.Workers, command)
		return notBlank(command, "a shell command that runs your service")
	})
	f.custom("publish", "TOPIC=JSON", "", "event to publish as load; repeatable", func(text string) error {
		topic, data, _ := strings.Cut(text, "=")
		s.Service.Events = append(s.Service.Events, builtin.Event{Topic: topic, Data: data})
		var document bson.D
		if err := bson.UnmarshalExtJSON([]byte(data), false, &document); err != nil || strings.TrimSpace(topic) == "" {
			return errors.New(`must be a topic and a JSON object, such as order.created={"number": 1}`)
		}
		return nil
	})
	f.number(&s.Service.Concurrency, "concurrency", 1, 1000, "handlers of a topic that one process may run at once")
	f.custom("uri-env", "NAME", "", "variable for your service's URI (default: MONGODB_URI and other usual ones)", func(name string) error {
		s.Service.URIVariable = name
		return provider.CheckVariable(name, "MONGODB_URI")
	})
	f.text(&s.Database, "database", "NAME", "database to use and keep; it must have no documents")
	routes := &s.Service.Routes
	f.custom("url-env", "NAME", "", "variable that gets the URL of the recording provider; repeatable", routes.AddVariable)
	f.custom("mock", "HOST[:PORT]=URL", "", "your server, which answers a host or a --url-env; repeatable", routes.AddMock)
	f.custom("allow", "HOST[:PORT]", "", "let your service reach that, or a Unix socket, unrecorded; repeatable", routes.Allow)
	f.custom("idempotency-header", "[HOST=]NAME", "", "header with an idempotency key, beside Idempotency-Key; repeatable", routes.AddKeyHeader)
	f.custom("idempotency-field", "[HOST=]NAME", "", "field of a body or a query with an idempotency key; repeatable", routes.AddKeyField)
	f.custom("idempotency-window", "HOST=SPAN", "", "how long a host keeps a key (default 24h); repeatable", routes.AddKeyWindow)
	f.custom("idempotency-scope", "HOST=endpoint", "", "a host that keeps the keys of its endpoints apart; repeatable", routes.AddKeyScope)
	f.toggle(&s.Service.Unguarded, "unguarded", "run even if direct calls to real providers cannot be stopped")
	f.custom("known", "LINE", "", "a failure or a gap that does not fail the run; repeatable", s.Known.Add)
	var approvals outcome.Approvals
	f.custom("ignore", "NAME", "", "collection, field or call that is not compared; repeatable", func(name string) error {
		s.Service.Ignored = &approvals.Ignored
		return approvals.Add(outcome.Ignore, name)
	})
}

func (s *chaosOptions) check(cmd *cobra.Command, _ []string) (err error) {
	s.Again = rerunCommand("chaos", commandLine(cmd))
	if s.mutant != nil {
		s.Mutant = s.mutant.Name
	}
	if s.Plan.Duration < time.Second {
		return fmt.Errorf("--duration must be at least 1s, not %v", s.Plan.Duration)
	}
	if err := chaos.CheckMongoDB(s.MongoDB); err != nil {
		return err
	}
	given := cmd.Flags().Changed
	if err := s.checkService(given); err != nil {
		return err
	}
	if !given("scenario") {
		if given("variant") {
			return errors.New("--variant goes with --scenario")
		}
		return nil
	}
	others := []string{"duration", "seed", "workers"}
	if given("worker") {
		others = []string{"duration", "seed", "variant", "replace"}
	}
	for _, other := range others {
		if given(other) {
			return fmt.Errorf("--%s does not go with --scenario", other)
		}
	}
	if s.Scenario, err = scenarios.Lookup(s.scenario); err != nil {
		return err
	}
	if s.Variant, err = scenarios.ParseVariant(s.variant); err != nil {
		return err
	}
	if given("worker") {
		err = rows.CheckScenario(s.Scenario.Name)
	} else {
		err = storm.Fits(s.Scenario, s.Variant)
	}
	if err != nil {
		return fmt.Errorf("--scenario: %w", err)
	}
	return nil
}

// checkService rejects a service without load, and service flags without a service.
func (s *chaosOptions) checkService(given func(flag string) bool) error {
	for _, other := range append([]string{"load", "replace"}, serviceFlags...) {
		if given(other) && !given("worker") {
			return fmt.Errorf("--%s goes with --worker, which names your service", other)
		}
	}
	switch {
	case given("worker") && given("mutant"):
		return errors.New("--mutant is for the built-in worker, and does not go with --worker")
	case s.Service.Replace && len(s.Service.Workers) < 2:
		return errors.New("--replace needs two versions: give --worker OLD --worker NEW")
	case given("worker") && given("publish") == given("load"):
		return errors.New("--worker needs events: give either --publish TOPIC=JSON or --load COMMAND")
	}
	return nil
}

func notBlank(text, expected string) error {
	if strings.TrimSpace(text) == "" {
		return errors.New("must be " + expected)
	}
	return nil
}

func (s *chaosOptions) run(cmd *cobra.Command, _ []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	report, err := s.Run(ctx, cmd.OutOrStdout())
	if err != nil {
		return err
	}
	if s.report != "" {
		err = errors.Join(report.Write(s.report), campaign.PrintReportFiles(cmd.OutOrStdout(), s.report))
	}
	return verdict(report.Holds(), err)
}

func workCommand() *cobra.Command { return &cobra.Command{Use: "work", Hidden: true, RunE: work} }

// work is the main function of a worker process.
func work(_ *cobra.Command, args []string) error {
	bug := scenarios.Bug{}
	if len(args) > 0 {
		mutant, err := lookupMutant(args[0])
		if err != nil {
			return err
		}
		bug = campaign.BugOf(mutant)
	}
	return builtin.Work(func(inner store.Store) store.Store {
		if bug.Decorate == nil {
			return inner
		}
		return bug.Decorate("", inner)
	})
}

// rerunCommand returns a subcommand's line, with secrets redacted.
func rerunCommand(name string, line []string) string {
	args := []string{name}
	for _, word := range withoutFlag(line, "report") { // the command is shown in that report
		if flag, uri, _ := strings.Cut(word, "="); strings.TrimLeft(flag, "-") == "mongodb" && uri != "" {
			word = flag + "=" + redact.URI(uri)
		} else if strings.HasPrefix(word, "mongodb") {
			word = redact.URI(word)
		}
		args = append(args, redact.Text(word))
	}
	return shell.Simrun(args...)
}
