package explore

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The test reads the engine's source at each reported line, which must be a call.
func TestEveryCommandMapsToItsSourceLine(t *testing.T) {
	subject := Load{Workload: scenarios.Workload{Replicas: 2}}
	for _, way := range []scenarios.Through{scenarios.ThroughModel, scenarios.ThroughDriver} {
		subject.Workload.Through = way
		outcome, err := subject.Run(faults.Plan{}, 1)
		if err != nil {
			t.Fatal(err)
		}
		source, files, commands := CallersOf(subject, outcome), map[string][]string{}, 0
		for i, event := range outcome.Journal.Events {
			command, is := event.Data.(*journal.Command)
			if !is || event.Kind != journal.Issued {
				continue
			}
			commands++
			lines := source.Lines(i)
			if len(lines) == 0 {
				t.Fatalf("%s, %s: no source line", way, command.Point)
			}
			line := lines[0]
			if files[line.File] == nil {
				text, err := os.ReadFile("../../../" + line.File)
				if err != nil {
					t.Fatal(err)
				}
				files[line.File] = strings.Split(string(text), "\n")
			}
			if text := files[line.File][line.Line-1]; !strings.HasPrefix(line.File, "engine/") || !strings.Contains(text, "(") {
				t.Errorf("%s, %s: %v is %q", way, command.Point, line, text)
			}
		}
		if commands < 50 {
			t.Errorf("%s: %d commands", way, commands)
		}
	}
}

func TestStepMapsToItsCommandOrTheLastFault(t *testing.T) {
	scenario, err := scenarios.Lookup("crash-after-history-error")
	if err != nil {
		t.Fatal(err)
	}
	run, err := scenario.Run(scenarios.Options{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	outcome := &Outcome{Run: run}
	source := CallersOf(Load{Workload: run.Workload}, outcome)
	injected := slices.IndexFunc(run.Journal.Events, func(e journal.Event) bool { return e.Kind == journal.FaultStruck })
	handled := slices.IndexFunc(run.Journal.Events, func(e journal.Event) bool { return e.Kind == journal.HandlerStarted })
	if lines := source.At(run.Journal.Events[handled].Step); len(lines) == 0 || lines[0].File != "engine/internal/executor/claim.go" {
		t.Errorf("the start of a handler leads to %v", lines)
	}
	for step, what := range map[int]string{
		run.Journal.Events[injected].Step: "a command", run.Journal.Steps(): "the end of the run",
	} {
		if lines := source.At(step); len(lines) == 0 || lines[0].File != "engine/internal/executor/complete.go" {
			t.Errorf("%s leads to %v", what, lines)
		}
	}
}
