package simtest

// Replaying a failure from the command line, without editing the test.

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

var (
	replaySeed   = flag.Uint64("simtest.seed", 0, "run only one plan, with this `seed`")
	replayCheck  = flag.Int("simtest.check", 0, "run only the test's Check with this `number`, from 1")
	replayGoesOn = flag.Bool("simtest.keepgoing", false, "go on after a violation, as Options.KeepGoing does")
	replayPlan   string
)

func init() {
	flag.Func("simtest.plan", "a `line` of that plan; may be repeated", func(line string) error {
		replayPlan += line + "\n"
		return nil
	})
}

// withReplay applies the -simtest.seed and -simtest.plan flags.
func (o Options) withReplay() Options {
	if *focusFinding != "" && replayPlan == "" {
		o.Seed = cmp.Or(*replaySeed, o.Seed)
		o.Shard = "0/1" // another shard may have the run with the bug
	} else if *replaySeed != 0 || replayPlan != "" {
		o.Seed, o.Plan = *replaySeed, replayPlan+"\n"
	}
	o.KeepGoing = o.KeepGoing || *replayGoesOn
	return o
}

// checkID identifies a call of Check.
type checkID struct {
	test   string
	number int // among those of the test, from 1
	// callers is the stack of the call; see runner.Fresh.
	callers string
	// finding numbers the failures of Options.KeepGoing, which may violate the same invariant.
	finding int
}

// checkCounts has an *atomic.Int64 for each testing.TB. With -count, a name would not be unique.
var checkCounts sync.Map

func checkCount(t testing.TB) *atomic.Int64 {
	key := any(t)
	if !reflect.ValueOf(t).Comparable() { // a wrapper of the user's
		key = t.Name()
	}
	count, _ := checkCounts.LoadOrStore(key, new(atomic.Int64))
	return count.(*atomic.Int64)
}

func nextCheck(t testing.TB) checkID {
	return checkID{test: t.Name(), number: int(checkCount(t).Add(1)), callers: worker.Callers()}
}

// fresh returns nil for a test that no fresh process can select.
func (c checkID) fresh(t testing.TB) *runner.Fresh {
	if _, ok := t.(*testing.T); !ok || c.test == "" {
		return nil
	}
	return &runner.Fresh{Test: c.test, Callers: c.callers}
}

// answerReplays is all that a search does in a fresh process. It ends the test if it has answered.
func (c checkID) answerReplays(t testing.TB, prepare func() (runner.Replayable, error)) {
	done, err := (&runner.Fresh{Test: c.test, Callers: c.callers}).Answer(prepare)
	if err != nil {
		t.Fatal(err)
	}
	if done {
		t.SkipNow()
	}
}

// selected applies -simtest.check. It is meant for the test that -run names, although go test also
// runs that test's parents and subtests.
func (c checkID) selected(t testing.TB) bool {
	t.Helper()
	if *replayCheck == 0 {
		return true
	}
	if run := flag.Lookup("test.run"); run != nil && strings.HasSuffix(run.Value.String(), "$") &&
		strings.Count(run.Value.String(), "/") != strings.Count(c.test, "/") {
		return false
	}
	if c.number == 1 {
		t.Cleanup(func() {
			if count := checkCount(t).Load(); *replayCheck < 0 || count < int64(*replayCheck) {
				t.Errorf("-simtest.check=%d selects nothing; it must be from 1 to %d, the number of Checks in this test", *replayCheck, count)
			}
		})
	}
	return c.number == *replayCheck
}

// replayLine gives a record its command, and returns the line that shows it.
func (c checkID) replayLine(record *runner.Explained) string {
	record.Reproduce, record.Flags = c.replayCommand(record.Failure, record.Failure.Outcome.Plan)
	return "\nreproduce " + record.Reproduce + "\n" + omittedFlags()
}

// omittedFlags names the test's own flags that ownSwitches leaves out.
func omittedFlags() string {
	var names []string
	flag.Visit(func(f *flag.Flag) {
		_, isSwitch := f.Value.(interface{ IsBoolFlag() bool })
		if !isSwitch && f.Value.String() != f.DefValue && isOwnFlag(f) {
			names = append(names, "-"+f.Name)
		}
	})
	if len(names) == 0 {
		return ""
	}
	return "note      Add " + strings.Join(names, " and ") + " as before. Such values are not printed, since they may be secrets.\n"
}

func isOwnFlag(f *flag.Flag) bool {
	return !strings.HasPrefix(f.Name, "test.") && !strings.HasPrefix(f.Name, "simtest.")
}

// replayCommand runs only a form of the failure's plan, with this test's build flags. It also
// returns the command's flags, without -run.
func (c checkID) replayCommand(failure *finding.Failure, plan faults.Plan) (command string, flags []string) {
	run := []string{fmt.Sprint("-simtest.seed=", failure.Outcome.Seed), fmt.Sprint("-simtest.check=", c.number)}
	if followsAnother(failure) {
		run = append(run, "-simtest.keepgoing")
	}
	return c.command(append(run, runner.PlanFlags(plan)...))
}

// command runs this test with some flags.
func (c checkID) command(run []string) (command string, flags []string) {
	tested := "."
	var build []string
	if info, known := debug.ReadBuildInfo(); known {
		if name := strings.TrimSuffix(info.Path, ".test"); name != "" && name != "command-line-arguments" {
			tested = name
		}
		for _, setting := range info.Settings {
			if word := setting.Key + "=" + setting.Value; overlay.IsUsersFlag(word) {
				build = append(build, redact.Text(word))
			}
		}
	}
	run = slices.Concat(run, ownSwitches())
	words := slices.Concat([]string{"test", tested}, build, []string{"-run", shell.RunPattern(c.test)}, run)
	switch {
	case os.Getenv(shell.LauncherVariable) != "": // any other command would need another build
		command = shell.Launcher(words[1:]...)
	case simos.Available() && !overlay.Rebuilds:
		command = shell.Simrun(words...)
	default:
		command = "go " + shell.Join(words...)
	}
	return command, slices.Concat(build, run)
}

// ownSwitches returns the test's own boolean flags that are set, since the failure may need them.
// Any other flag may have a secret for its value.
func ownSwitches() []string {
	var words []string
	flag.Visit(func(f *flag.Flag) {
		boolean, ok := f.Value.(interface{ IsBoolFlag() bool })
		if ok && boolean.IsBoolFlag() && isOwnFlag(f) {
			words = append(words, "-"+f.Name+"="+f.Value.String())
		}
	})
	return words
}

// followsAnother reports whether a run reaches its failure only by going on after another.
func followsAnother(failure *finding.Failure) bool {
	s, ours := failure.Subject.(subject)
	return ours && s.options.KeepGoing && slices.ContainsFunc(failure.Outcome.Violations, func(v finding.Violation) bool {
		return v.Property != noRace && v.Step <= failure.Violation.Step && !v.SameFinding(failure.Violation)
	})
}
