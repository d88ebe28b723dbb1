//go:build fencepost_integration

package overlay

import (
	"fmt"
	"go/version"
	"os"
	"strings"
	"testing"
)

func TestTheSupportedReleaseIsDocumented(t *testing.T) {
	mentions := func(name, want string) {
		text, err := os.ReadFile("../../../../" + name)
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q: %v", name, want, err)
		}
	}
	for _, page := range []string{"go.mod", "README.md", "docs/guide/applications.md", "docs/simulation.md"} {
		mentions(page, strings.Replace(version.Lang(testedToolchain), "go", " ", 1))
	}
	mentions("docs/simulation.md", "GOTOOLCHAIN="+testedToolchain)
}

func TestAToolchainThatDoesNotFitIsToldWhichToPin(t *testing.T) {
	changedSource := version.Lang(testedToolchain) + ".99"
	for _, installed := range []string{"go1.99rc1", changedSource} {
		if _, err := stdFiles(t.TempDir(), installed); !strings.Contains(fmt.Sprint(err), "GOTOOLCHAIN="+testedToolchain) {
			t.Errorf("%s: %v", installed, err)
		}
	}
}
