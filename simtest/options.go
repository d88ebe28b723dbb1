package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Options configures [Check] and [Explore].
//
// Most tests need at most Budget, Exclude and Accept. The zero value searches for 20 s: single
// faults, second faults in their recoveries, random schedules and runs with many faults take turns.
// In a world with an engine it first injects a crash at every step. [Report.NotTried] lists the
// faults that were left out.
//
// Where a field names an environment variable, that variable applies if the field is zero.
type Options struct {
	// Seed is the random seed. Default 1, or FENCEPOST_SEED.
	Seed uint64
	// Runs scales how many random plans and follow-ups complete a search. Default 100, for about
	// 450 in all; NoRuns for none. With NoRuns, no search follows a crash table.
	Runs int
	// Quick runs only a part of a crash table, and the test then passes only in part. Of an
	// application it runs the likely part: repeats, races, and a crash, a shutdown, a failed call
	// and a lost reply at each write. Of any other table it leaves out the error bursts, long
	// outages, store races and generated workloads, which can triple its time. Default
	// FENCEPOST_QUICK.
	Quick bool
	// Plan, if set, is the only plan to run. Paste it from a failure, or write it in the syntax of
	// [faults.Parse]. Check fails if one of its faults is not triggered or has no effect.
	Plan string
	// Budget bounds the search, in real time. Default 20 s, or FENCEPOST_BUDGET. The default begins
	// only after a crash table, or after the crash at every step of an engine.
	// Shrinking all failures gets what the search has left, and half a budget or 5 s on top.
	Budget time.Duration
	// Limit is the virtual time at which a run is shut down, at least 1 ms. Default 4 hours with an
	// engine, and up to 24 while that retries an event. Without one it is 5 minutes, or three times
	// the longest lease or fault. A run with many faults, or with a [Workload], gets time to
	// recover on top. It does not cut a scene of a crash table short, but below 4 hours the table's
	// other runs may then lack their checkup. A run that fails with unfinished work is repeated
	// with a limit of at least 30 minutes, to tell lost work from late work.
	//
	// If you set it, a long fault could leave correct code no time to recover. Under such a fault
	// the search counts a violation at the limit only if a longer run has it too. It also runs the
	// fault shortened to half of the time that is left, and the log says so. A given or kept plan
	// runs as written.
	Limit time.Duration
	// Lease is how long a crashed process can keep holding a resource, such as a lock. The search
	// includes faults that last longer. By default it is inferred from the timestamps and TTLs in
	// the documents and commands of a run: any such duration from 2 s to an hour counts, but that
	// of a TTL index only up to 10 minutes. Set it for a lease that those do not show, such as one
	// inside a SQL function. It adds to the inferred ones.
	Lease time.Duration
	// Prepare builds a world that runs once, without faults, such as a migration or the first start
	// of a cluster. Every run starts with the files and stores that it has left, all durable, and
	// with the clock just past its end. A disk goes to the process of the same name, and a store to
	// the same address. PostgreSQL must be the same Server, and Redis loses its cached scripts and
	// settings. The preparation has a fixed seed and also precedes a given or kept plan, so
	// failures replay. A plan's times count from the start of its run. Files outside the disks,
	// such as those in t.TempDir, are not copied.
	//
	// The test fails if the preparation fails or does not finish, or if the runs lack one of its
	// stores, or one of its processes that has left files outside /tmp. It must not open an engine
	// or a guard, since their invariants judge a whole history.
	Prepare func(w *World)

	// Long continues a complete search with random plans until Budget is spent.
	// Default FENCEPOST_LONG.
	Long bool
	// Shard runs one part of the search, such as "0/8" to "7/8". Default FENCEPOST_SHARD.
	Shard string
	// ClockSkew is the largest offset of a process's wall clock. Default 30 s; NoSkew for none.
	ClockSkew time.Duration
	// Without is short for an entry of Exclude that has only Kinds.
	Without []faults.Kind
	// Exclude leaves faults out: for a process, for a peer, or everywhere. See also [World.Client].
	Exclude []Exclusion
	// KeepGoing lets runs and the search go on after a violation, until it has ten causes.
	// Default FENCEPOST_KEEP_GOING.
	KeepGoing bool
	// Accept lists known findings, which do not fail the test or end a run. The result names each,
	// and says if it did not occur. A given Plan that has no other finding fails all the same,
	// except for a data race or an assertion of the Antithesis SDK that is accepted whatever the
	// faults.
	Accept []Finding
	// AllowPanics treats a panic as an ordinary crash, not as a violation.
	AllowPanics bool
	// Isolate gives each incarnation of a World.Go process its own package variables and
	// environment, as [World.Exec] does. Without it all processes share them, and the result names
	// each variable of your module that one of them writes. Variables of test files are always
	// shared.
	//
	// It is not the default, because it fails a correct program that the test configures through a
	// package variable: an isolated process initializes its packages anew, and does not see what
	// the test has assigned. Make such an assignment in the process's main function.
	Isolate bool
	// IsolateAll is Isolate for all packages that the tests import. Isolate covers only the package
	// that declares a main function, with its imports. That is too little if a helper package
	// starts a process which then calls back into the test.
	IsolateAll bool

	log           func(line string) // see logging
	watcher       *watcher          // of a Check
	testEnds      time.Time         // by go test -timeout
	prepared      *preparation      // see sharingPreparation
	firstStart    *preparation      // of an application
	kept          bool              // Plan is a kept one, for which Accept holds as in a search
	strategy      string            // the only kind of plan to try, for the tests of that kind
	defaultBudget bool              // neither Budget nor its variable is set
	records       string            // the verb under which findings are added to the file of approved outcomes
}

// logging makes a search report its progress to a test. Without -v the test's log is held back
// until its end, so the lines go to standard error.
func (o Options) logging(t testing.TB) Options {
	if test, is := t.(interface{ Deadline() (time.Time, bool) }); is && t.Name() != "" {
		o.testEnds, _ = test.Deadline()
	}
	o.log = func(line string) {
		if testing.Testing() && !testing.Verbose() {
			fmt.Fprintf(os.Stderr, "%s: %s\n", t.Name(), line)
		} else {
			fmt.Fprintln(t.Output(), line) // t.Log would name a line of this package
		}
	}
	o.watcher = newWatcher(t, o.log)
	return o
}

func (o Options) progress(line string) {
	if o.log != nil {
		o.log(line)
	}
}

const (
	// NoRuns, as Options.Runs, leaves only the single faults.
	NoRuns = -1
	// NoSkew, as Options.ClockSkew, disables clock skew.
	NoSkew time.Duration = -1
)

const defaultRuns = 100

// The default limits of a run in virtual time, with and without an engine. The second is a minimum;
// see extendLimit.
const (
	defaultLimit  = 4 * time.Hour
	ordinaryLimit = 5 * time.Minute
)

func invalid[T any](name string, value T, expected string) error {
	return fmt.Errorf("%w: %s: %v; must be %s", ErrInvalid, name, value, expected)
}

// fromEnvironment sets a field from an environment variable, unless the field is set already.
func fromEnvironment[T comparable](field *T, name, expected string, parse func(string) (T, error)) error {
	text := os.Getenv(name)
	if text == "" {
		return nil
	}
	value, err := parse(text)
	if err != nil {
		return invalid(name, text, expected)
	}
	*field = cmp.Or(*field, value)
	return nil
}

// parseVerb reads FENCEPOST_APPROVE.
func parseVerb(text string) (string, error) {
	if strings.EqualFold(text, outcome.Know) {
		return outcome.Know, nil
	}
	if approves, err := strconv.ParseBool(text); !approves {
		return "", err
	}
	return outcome.Approve, nil
}

// resolved validates the options and fills in their defaults.
func (o Options) resolved() (Options, error) {
	if o.Plan != "" {
		o.Seed = cmp.Or(o.Seed, 1) // a plan belongs to its seed
	}
	o.Shard = cmp.Or(o.Shard, os.Getenv("FENCEPOST_SHARD"))
	parseSeed := func(text string) (uint64, error) { return strconv.ParseUint(text, 10, 64) }
	err := cmp.Or(
		fromEnvironment(&o.Seed, "FENCEPOST_SEED", "a positive number", parseSeed),
		fromEnvironment(&o.Budget, "FENCEPOST_BUDGET", "a duration, such as 10m", time.ParseDuration),
		fromEnvironment(&o.Quick, "FENCEPOST_QUICK", "true or false", strconv.ParseBool),
		fromEnvironment(&o.Long, "FENCEPOST_LONG", "true or false", strconv.ParseBool),
		fromEnvironment(&o.KeepGoing, "FENCEPOST_KEEP_GOING", "true or false", strconv.ParseBool),
		fromEnvironment(&o.records, "FENCEPOST_APPROVE", "true, false or known", parseVerb),
	)
	err = cmp.Or(err, o.check())
	if wrong := worker.CheckSettings(); wrong != nil && err == nil {
		err = fmt.Errorf("%w: %w", ErrInvalid, wrong)
	}
	o.Seed, o.Runs = cmp.Or(o.Seed, 1), max(0, cmp.Or(o.Runs, defaultRuns))
	o.Isolate = o.Isolate || o.IsolateAll
	o.defaultBudget = o.defaultBudget || o.Budget == 0
	o.Budget, o.ClockSkew = cmp.Or(o.Budget, 20*time.Second), cmp.Or(o.ClockSkew, 30*time.Second)
	return o, err
}

func (o Options) check() error {
	_, validShard := o.shard()
	switch {
	case o.Runs < NoRuns:
		return invalid("Options.Runs", o.Runs, "positive, NoRuns, or 0 for the default of 100")
	case o.Budget < 0:
		return invalid("Options.Budget", o.Budget, "positive, or 0 for the default of 20s")
	case o.Limit < 0 || o.Limit > 0 && o.Limit < time.Millisecond:
		return invalid("Options.Limit", o.Limit, "at least 1ms, or 0 for the default")
	case o.Lease < 0:
		return invalid("Options.Lease", o.Lease, "positive, or 0 to infer it from the runs")
	case o.ClockSkew < NoSkew:
		return invalid("Options.ClockSkew", o.ClockSkew, "positive, NoSkew, or 0 for the default of 30s")
	case !validShard:
		return invalid("Options.Shard or FENCEPOST_SHARD", o.Shard, "I/N with I from 0 to N-1, such as 0/8")
	}
	for _, kind := range o.Without {
		if _, known := faults.Lookup(kind); !known {
			return invalid("Options.Without", kind, "a kind of package faults")
		}
	}
	var errs []error
	for _, exclusion := range o.Exclude {
		errs = append(errs, exclusion.check())
	}
	for _, finding := range o.Accept {
		errs = append(errs, finding.check())
	}
	return errors.Join(errs...)
}

func (o Options) shard() (shard search.Shard, valid bool) {
	if o.Shard == "" {
		return shard, true
	}
	first, second, _ := strings.Cut(o.Shard, "/")
	number, err := strconv.Atoi(first)
	of, _ := strconv.Atoi(second) // 0 if it is not a number
	return search.Shard{Number: number, Of: of}, err == nil && number >= 0 && number < of
}

func (o Options) allows(kind faults.Kind) bool {
	everywhere := func(e Exclusion) bool { return e.Process == "" && e.Peer == "" && slices.Contains(e.Kinds, kind) }
	return !slices.Contains(o.Without, kind) && !slices.ContainsFunc(o.Exclude, everywhere) && (kind != faults.SetClock || o.ClockSkew != NoSkew)
}
