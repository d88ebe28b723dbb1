//go:build fencepost_integration

package overlay

import (
	"fmt"
	"go/version"
	"os"
	"strings"
	"testing"
)

func TestEachSupportedReleaseIsTestedAndDocumented(t *testing.T) {
	mentions := func(name, want string) {
		text, err := os.ReadFile("../../../../" + name)
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", name, want, err)
		}
	}
	mentions(".ci/long", "toolchains) echo "+strings.Join(toolchains, " ")+" ;;")
	for _, tested := range toolchains {
		for _, page := range []string{"README.md", "docs/guide/applications.md", "docs/simulation.md"} {
			mentions(page, strings.Replace(version.Lang(tested), "go", " ", 1))
		}
	}
	mentions("docs/simulation.md", "GOTOOLCHAIN="+toolchains[len(toolchains)-1])
}

func TestAToolchainThatDoesNotFitIsToldWhichToPin(t *testing.T) {
	for installed, want := range map[string]string{
		"go1.99rc1":                         toolchains[len(toolchains)-1],
		version.Lang(toolchains[0]) + ".99": toolchains[0], // whose source has changed
	} {
		if _, err := stdFiles(t.TempDir(), installed); !strings.Contains(fmt.Sprint(err), "GOTOOLCHAIN="+want) {
			t.Errorf("%s: %v", installed, err)
		}
	}
}
