//go:build fencepost_integration

package replay

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
)

// The test in testdata/exporter passes at release 0.7, in a module of OpenTelemetry.
func TestModuleOfTheInfrastructureStaysExemptUnderCheck(t *testing.T) {
	long.Only(t)
	twins.NeedRuntime(t)
	const module = "github.com/fencepost-sim/fencepost"
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	for _, name := range []string{"../../../go.mod", "../../../go.sum", "testdata/exporter/exporter_test.go"} {
		data, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, filepath.Base(name)), data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	run := func(arguments ...string) string {
		command := exec.Command("go", arguments...)
		command.Dir = folder
		out, err := command.CombinedOutput()
		if err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
		return string(out)
	}
	run("mod", "edit", "-module=go.opentelemetry.io/exporter", "-require="+module+"@v0.0.0", "-replace="+module+"="+root)
	if out := run("test", "-vet=off", "-v", "."); !strings.Contains(out, "passed: only the given plan was run") {
		t.Error(out)
	}
}
