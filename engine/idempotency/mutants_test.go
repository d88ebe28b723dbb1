//go:build fencepost_integration

package idempotency_test

// The engine's invariants see only its handlers. The guards' other promises have their mutants
// here: each is a build overlay that the named test must kill.

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

var mutants = []struct {
	name, file, old, new string
	folder, test         string
}{
	{
		"an unstored success frees its key", "httpidem/httpidem.go", "&& !m.options.ReleaseUncached:", "&& m.options.PinUncached:",
		"./httpidem", "TestASuccessThatIsNotStoredKeepsItsKeyAndSaysWhy",
	},
	{
		"a hang-up cancels a webhook", "once/wrappers.go", "d.Key(), Detached: true", "d.Key(), Detached: false",
		"./once", "TestACallerThatHangsUpCausesNoSecondRun",
	},
	{
		"a missing record skips a compensation", "once/wrappers.go", "case !ran && s.IfUnknown == FailIfUnknown:",
		"case !ran && s.IfUnknown == FailIfUnknown:\nreturn value, outcome, nil\ncase false:",
		"./once", "TestACompensationRunsOrFails",
	},
	{
		"a second step is skipped", "../internal/attempt/step.go", "if skipped && err == nil", "if false && skipped && err == nil",
		"..", "TestConformanceOfTwoGuardsOfOneService",
	},
	{
		"a forgotten event runs again", "../guard_limits.go", "if !ranBefore(", "if true || !ranBefore(",
		"..", "TestAGuardRefusesAnEventThatItMayHaveForgottenUntilAnOperatorInsists",
	},
	{
		"a claim ends before its attempt", "claim.go", "return isAttempt ||", "return (isAttempt && false) ||",
		"..", "TestAClaimIsHeldAsLongAsItsAttemptLives",
	},
	{
		"a changed result is stored", "once/do.go", "replayed); differs {", "replayed); differs && false {",
		"./once", "TestAResultThatWouldChangeIsNotStored",
	},
	{
		"a boundary is part of the request", "httpidem/multipart.go", `return "--" + mark +`, `return "--" + rest +`,
		"./httpidem", "TestAnUploadUnderAnotherBoundaryIsTheSameRequest",
	},
	{
		"a bare action is accepted", "../operate/timing.go", "if inTransaction &&", "if false && inTransaction &&",
		"../operate", "TestABareActionInATransactionIsRefused",
	},
	{
		"a guard that is shut down spends retries", "engineidem/handler.go", "return snooze(g)", "return err",
		"..", "TestAGuardThatIsShutDownSpendsNoRetry",
	},
}

// overlay writes a build overlay that replaces old, which must occur once in the file.
func overlay(t *testing.T, file, old, new string) (path string) {
	source, err := os.ReadFile(file)
	if count := bytes.Count(source, []byte(old)); err != nil || count != 1 {
		t.Fatalf("%s has %q %d times: %v", file, old, count, err)
	}
	mutated, path := filepath.Join(t.TempDir(), "mutated.go"), filepath.Join(t.TempDir(), "overlay.json")
	index, _ := json.Marshal(map[string]any{"Replace": map[string]string{file: mutated}}) // cannot fail
	if err := os.WriteFile(mutated, bytes.Replace(source, []byte(old), []byte(new), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, index, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestEveryMutantOfTheDefaultsFitsItsSource(t *testing.T) {
	for _, m := range mutants {
		overlay(t, m.file, m.old, m.new)
	}
}

func TestEveryMutantOfTheDefaultsIsKilled(t *testing.T) {
	long.Only(t)
	for _, m := range mutants {
		t.Run(m.name, func(t *testing.T) {
			output, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-timeout=2m",
				"-overlay", overlay(t, m.file, m.old, m.new), "-run", "^"+m.test+"$", m.folder).CombinedOutput()
			if !strings.Contains(string(output), "--- FAIL: "+m.test) {
				t.Errorf("it survives:\n%s", output)
			}
		})
	}
}
