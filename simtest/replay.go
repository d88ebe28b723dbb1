package simtest

// Replaying a failure from the command line, without editing the test.

import (
	"flag"
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/runtime/simos"
	"github.com/fencepost-sim/fencepost/internal/text/shell"
)

var (
	replaySeed = flag.Uint64("simtest.seed", 0, "run only one plan, with this `seed`")
	replayPlan string
)

func init() {
	flag.Func("simtest.plan", "a `line` of that plan; may be repeated", func(line string) error {
		replayPlan += line + "\n"
		return nil
	})
}

// withReplay applies the -simtest.seed and -simtest.plan flags.
func (o Options) withReplay() Options {
	if *replaySeed != 0 || replayPlan != "" {
		o.Seed, o.Plan = *replaySeed, replayPlan+"\n"
	}
	return o
}

// replayLine returns the command that runs only the failure's plan, with this test's build flags.
func replayLine(test string, failure *explore.Failure) string {
	words := []string{"test", "."}
	if info, known := debug.ReadBuildInfo(); known {
		if name := strings.TrimSuffix(info.Path, ".test"); name != "" && name != "command-line-arguments" {
			words[1] = name
		}
		for _, setting := range info.Settings {
			if setting.Key == "-tags" || setting.Key == "-race" {
				words = append(words, setting.Key+"="+setting.Value)
			}
		}
	}
	words = append(words, "-run", shell.RunPattern(test), fmt.Sprint("-simtest.seed=", failure.Outcome.Seed))
	for line := range strings.Lines(failure.Outcome.Plan.String()) {
		words = append(words, "-simtest.plan", strings.TrimSpace(line))
	}
	command := "go " + shell.Join(words...)
	if simos.Available() && !overlay.Rebuilds {
		command = shell.Simrun(words...)
	}
	return "\nreproduce " + command + "\n"
}
