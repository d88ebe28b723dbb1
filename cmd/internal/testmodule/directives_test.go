//go:build fencepost_integration

package testmodule

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"
)

func TestTheGoCommandAcceptsTheSettingsOfAnOldModule(t *testing.T) {
	root := withFiles(t, map[string]string{"go.mod": "module example.com/shop\n\ngo 1.18\n", "main.go": emptyMain})
	app, err := readApplication(t.Context(), root)
	if err != nil {
		t.Fatal(err)
	}
	goMod := string(module{application: app, out: io.Discard}.withSettings([]byte("module m\n\ngo 1.27.0\n")))
	if strings.Contains(goMod, oldPatterns) || !strings.Contains(goMod, "panicnil=1") {
		t.Error(goMod)
	}
	mustGo(t, withFiles(t, map[string]string{"go.mod": goMod, "main.go": emptyMain}), "list", ".")
}

func TestExcludeAndToolchainAreCopied(t *testing.T) {
	running, _, _ := strings.Cut(runtime.Version(), " ")
	for toolchain, isCopied := range map[string]bool{running: true, "go1.24.1": false} {
		root := withFiles(t, map[string]string{
			"go.mod":            "module example.com/shop\n\ngo 1.24\n\ntoolchain " + toolchain + "\n\nexclude example.com/tax v1.2.3\n",
			"simulation/go.mod": "module example.com/shop/simulation\n\ngo 1.27.0\n",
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
