package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/internal/chaos"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

type tableOptions struct {
	campaign.EngineTable
	real    chaos.Table
	variant string
}

func (o *tableOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "table",
		Short: "Print the crash table of the engine, or of your service",
		Long: `It has a row for each of the five crash windows, for a stalled heartbeat and
for a dropped notification. Each row is one run of a scenario.

The runs are simulated, unless --mongodb or --worker asks for real processes.
"simrun help chaos" has the values of --mongodb. Your service can be a worker of
any queue on MongoDB, Redis or PostgreSQL. Each run must leave the data, and
make the calls by HTTP, gRPC and SMTP, of a run without faults. No call leaves
the test, and idle time is skipped, so a lease of minutes costs a second.

Each step of your service's job gets a crash, a freeze, SIGTERM and an error,
and each call loses its answer. The result says whether convergence, fencing and
one next attempt hold. What could not be checked fails the table too.`,
		Example: `  simrun table
  simrun table --report out
  simrun table --variant at-most-once,unordered,1
  simrun table --mongodb local=1
  simrun table --worker "node worker.mjs" --publish 'order.created={}'`,
		Args:    noArguments,
		PreRunE: o.check,
		RunE:    o.run,
	}
	f := flagSet{cmd}
	o.define(f)
	f.quiet()
	return cmd
}

func (o *tableOptions) define(f flagSet) {
	o.Seed = 1
	o.variant = scenarios.DefaultVariant.String()
	o.real.Plan.Workers = scenarios.DefaultVariant.Replicas
	f.text(&o.variant, "variant", "V", `a configuration from "simrun list"`)
	f.seed(&o.Seed, "random seed")
	f.json(&o.JSON)
	f.text(&o.real.MongoDB, "mongodb", "WHICH", "the server for real processes (default model)")
	defineService(f, &o.real.Config)
	f.custom("publisher", "COMMAND", "", "program that publishes FENCEPOST_EVENTS events, and exits", func(command string) error {
		o.real.Service.Publisher = command
		return notBlank(command, "a shell command that publishes to your queue")
	})
	service := &o.real.Service
	f.custom("redis-env", "NAME", "", "variable that gets the URL of a private Redis; repeatable", func(name string) error {
		service.RedisVariables = append(service.RedisVariables, name)
		return provider.CheckVariable(name, "REDIS_URL")
	})
	f.custom("postgres-env", "NAME", "", "variable that gets the URL of a private PostgreSQL; repeatable", func(name string) error {
		service.PostgresVariables = append(service.PostgresVariables, name)
		return provider.CheckVariable(name, "DATABASE_URL")
	})
	f.custom("setup", "COMMAND", "", "program that prepares the empty stores, such as your migrations", func(command string) error {
		service.Setup = command
		return notBlank(command, "a shell command that runs your migrations")
	})
	f.custom("queue", "NAME", "", "collection of your queue that it does not poll, such as a log; repeatable", o.real.Service.Queue.AddCollection)
	f.custom("describe", "KEY=VALUE", "", "correct a line of the queue's description; repeatable", o.real.Service.Queue.Add)
	f.number(&o.real.Parallel, "parallel", 1, 100, "runs at once, each in its own database (default: as the machine allows)")
	f.number(&o.real.Plan.Workers, "workers", 1, 100, "number of processes of your service")
	f.toggle(&o.real.SingleFaults, "single-faults", "also inject each fault at each command of your service")
	f.toggle(&o.real.RealTime, "real-time", "wait for leases, instead of skipping idle time")
	f.text(&o.real.Only, "only", "NAME", "run the rows and single faults whose names begin so")
	f.Flags().BoolVarP(&o.real.Verbose, "verbose", "v", false, "print each run, the full tables and the queue's description")
	f.report(&o.Report)
}

func (o *tableOptions) check(cmd *cobra.Command, _ []string) (err error) {
	given := cmd.Flags().Changed
	o.Variant, err = scenarios.ParseVariant(o.variant)
	if err != nil {
		return err
	}
	ownFlags := []string{
		"publisher", "redis-env", "postgres-env", "setup", "queue", "describe", "database", "workers", "single-faults", "parallel", "real-time",
	}
	for _, flag := range append(ownFlags, serviceFlags...) {
		if given(flag) && !given("worker") {
			return fmt.Errorf("--%s goes with --worker, which names your service", flag)
		}
	}
	isReal := given("worker") || given("mongodb")
	switch {
	case !isReal && given("only"):
		return errors.New("--only is for real processes: give --mongodb or --worker")
	case !isReal:
		return nil
	case given("seed"):
		return errors.New("--seed is for the simulation, and does not go with --mongodb or --worker")
	case given("worker") && given("variant"):
		return errors.New("--variant is for the built-in worker; your service has its own configuration")
	case given("worker") && given("publish") == given("publisher"):
		return errors.New("--worker needs an event: give --publish TOPIC=JSON or --publisher COMMAND, but not both")
	case o.sharedVariable() != "":
		return fmt.Errorf("the variable %s cannot have the connection strings of two stores", o.sharedVariable())
	case given("database") && o.real.Parallel > 1:
		return errors.New("--parallel needs a database for each run, and does not go with --database")
	case !given("mongodb"):
		o.real.MongoDB = "model"
	}
	o.real.Variant = o.Variant
	o.real.Again = rerunCommand("table", withoutFlag(commandLine(cmd), "only"))
	return chaos.CheckMongoDB(o.real.MongoDB)
}

// sharedVariable returns one that the user has named for two stores, or "".
func (o *tableOptions) sharedVariable() string {
	s := &o.real.Service
	for _, name := range slices.Concat(s.RedisVariables, s.PostgresVariables) {
		if name == s.URIVariable || (slices.Contains(s.RedisVariables, name) && slices.Contains(s.PostgresVariables, name)) {
			return name
		}
	}
	return ""
}

// withoutFlag removes a flag and its value from a command line.
func withoutFlag(line []string, name string) (rest []string) {
	for i := 0; i < len(line); i++ {
		flag, _, hasValue := strings.Cut(line[i], "=")
		switch {
		case !slices.Contains([]string{"-" + name, "--" + name}, flag):
			rest = append(rest, line[i])
		case !hasValue:
			i++
		}
	}
	return rest
}

func (o *tableOptions) run(cmd *cobra.Command, _ []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	if o.real.MongoDB == "" {
		stop() // the simulation does not watch the context
		return verdict(o.Run(cmd.OutOrStdout()))
	}
	text := cmd.OutOrStdout()
	if o.JSON {
		text = cmd.ErrOrStderr()
	}
	o.real.Progress = cmd.ErrOrStderr()
	result, err := o.real.Run(ctx, text)
	if err != nil {
		return err
	}
	if o.Report != "" {
		err = o.writeReport(result, text)
	}
	if o.JSON && len(result.Tables) > 0 {
		err = errors.Join(err, campaign.WriteJSON(cmd.OutOrStdout(), result.Tables[0]))
	}
	return verdict(result.Holds(), err)
}

func (o *tableOptions) writeReport(result *chaos.TableReport, out io.Writer) error {
	results, pages := result.Files("table-")
	if err := reports.WriteFiles(o.Report, results); err != nil {
		return err
	}
	return errors.Join(chaos.WritePages(o.Report, pages), campaign.PrintReportFiles(out, o.Report))
}
