//go:build fencepost_integration

package testmodule

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
)

func TestSettingsOfALaterGoAreNotWritten(t *testing.T) {
	m := module{application: &application{settings: [][]string{{"laterkey=0", "randseednop=0"}}}, out: io.Discard}
	if text := string(m.withSettings(nil)); strings.Contains(text, "laterkey") || !strings.Contains(text, "randseednop=0") {
		t.Error(text)
	}
	if !strings.HasPrefix(runtime.Version(), "go1.26") {
		return
	}
	goMod := "module m\n\ngo 1.26.0\n"
	for _, key := range keysOfOldest {
		if key != "fips140" { // which is no number
			goMod += "godebug " + key + "=0\n"
		}
	}
	mustGo(t, withFiles(t, map[string]string{"go.mod": goMod}), "list", "-m")
}

func TestExcludeAndToolchainAreCopied(t *testing.T) {
	running, _, _ := strings.Cut(runtime.Version(), " ")
	for toolchain, isCopied := range map[string]bool{running: true, "go1.24.1": false} {
		root := withFiles(t, map[string]string{
			"go.mod":            "module example.com/shop\n\ngo 1.24\n\ntoolchain " + toolchain + "\n\nexclude example.com/tax v1.2.3\n",
			"simulation/go.mod": "module example.com/shop/simulation\n\ngo 1.26.0\n",
		})
		app, err := readApplication(t.Context(), root)
		if err != nil {
			t.Fatal(err)
		}
		m := module{application: app, folder: root + "/simulation"}
		if err := m.copyDirectives(t.Context()); err != nil {
			t.Fatal(err)
		}
		text := mustGo(t, m.folder, "mod", "edit", "-print")
		if !strings.Contains(text, "exclude example.com/tax v1.2.3") || strings.Contains(text, "toolchain") != isCopied {
			t.Errorf("with %s:\n%s", toolchain, text)
		}
	}
}

func TestAnExtensionInCKeepsTheRealDriver(t *testing.T) {
	t.Setenv("CGO_ENABLED", "1")
	for call, want := range map[string]string{"C.sqlite3_auto_extension(nil)": "example.com/shop/vec needs the driver's own", "C.abs(1)": "<nil>"} {
		root := withFiles(t, map[string]string{
			"go.mod":     "module example.com/shop\n\ngo 1.26\n",
			"main.go":    "package main\n\nimport _ \"example.com/shop/vec\"\n\nfunc main() {}\n",
			"vec/vec.go": "package vec\n\nimport \"C\"\n\nfunc Auto() { " + call + " }\n",
		})
		app := &application{root: root, programs: []string{"example.com/shop"}}
		if got := fmt.Sprint(app.checkCallersInC(t.Context())); !strings.Contains(got, want) {
			t.Errorf("with %s: %s", call, got)
		}
	}
}
