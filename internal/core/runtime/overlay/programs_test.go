//go:build fencepost_integration

package overlay

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestProgramOfAReplacedModuleNeedsNoDot(t *testing.T) {
	p := listed{Dir: t.TempDir(), TestGoFiles: []string{"api_test.go"}}
	p.Module.Path = "wallet/simulation"
	p.Module.Dir = p.Dir
	for name, text := range map[string]string{
		"go.mod":      "module wallet/simulation\n\nreplace wallet => ../\n",
		"api_test.go": `package simulation; var api = Program{Package: "wallet/cmd/api", Args: []string{"text/plain"}}`,
	} {
		if err := os.WriteFile(filepath.Join(p.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := new(build).programNames(p); !slices.Equal(got, []string{"wallet/cmd/api"}) {
		t.Errorf("%q", got)
	}
}
