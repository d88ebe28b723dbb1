package overlay

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// app is a workspace with a small stand-in for the driver, and a library from the module cache.
var app = map[string]string{
	"driver/go.mod": "module " + driverV2 + "\n\ngo 1.26\n",
	"driver/" + dialerFile: `package topology

import "net"

var DefaultDialer any = "the world's"

func Changed() bool {
	var cfg struct{ dialer any }
	cfg.dialer = &net.Dialer{}
	_, ordinary := cfg.dialer.(*net.Dialer)
	return !ordinary
}
`,
	"app/go.mod": `module example.com/app

go 1.26.0

require (
	github.com/fencepost-sim/fencepost v0.0.0
	github.com/google/uuid v1.6.0
	go.mongodb.org/mongo-driver/v2 v2.4.1
)

replace go.mongodb.org/mongo-driver/v2 => ../driver

replace github.com/fencepost-sim/fencepost => ../fencepost
`,
	"app/app.go":         "package app\n\nfunc Covered() int { return 1 }\n",
	"app/server/main.go": "package main\n\nfunc main() { println(\"serving\") }\n",
	// A test may link this program, but must not initialize it.
	"app/mailer/main.go": "package main\n\nvar queue = func() int { panic(1) }()\n\n" +
		"func init() { panic(2) }\n\nfunc main() { queue++ }\n",
	"app/mailer/main_test.go":   "package main\n",
	"app/mailer/debug.go":       "//go:debug panicnil=1\npackage main\n",
	"app/broken/broken.go":      "package broken\n\nvar count int\n\nfunc Add() { count++; count = \"one\" }\n",
	"app/broken/broken_test.go": "package broken\n",
	"app/app_test.go": `//go:build sim

package app

import (
	"reflect"
	"runtime"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest/connect"
	"github.com/google/uuid"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"
)

func TestMain(m *testing.M) { connect.Main(m) }

type Program struct{ Package string }

var mailer = Program{Package: "example.com/app/mailer"}

func TestBuild(t *testing.T) {
	Covered()
	hooks := reflect.ValueOf(new(runtime.Frames)).MethodByName("SimHooks")
	patched := hooks.IsValid()
	if patched {
		for _, p := range hooks.Call(nil)[0].Elem().FieldByName("Packages").Call(nil)[0].Seq2() {
			if p := p.Elem(); p.FieldByName("Limit").String() != "" {
				t.Error(p)
			} else if !p.FieldByName("Main").IsNil() {
				t.Log("linked:", p.FieldByName("Path"))
			}
		}
	}
	t.Log("dialer:", topology.Changed(), "runtime:", patched, uuid.Must(uuid.NewV7()))
}
`,
	// The first driver is in the module graph, but not in the app's go.mod.
	"fencepost/go.mod": "module github.com/fencepost-sim/fencepost\n\ngo 1.26.0\n\nrequire " + driverV1 + " v1.17.10\n",
	"go.work":          "go 1.26.0\n\nuse ./app\n\nreplace " + driverV2 + " => ./driver\n",
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// enterApp writes the workspace into a folder with a space in its name, which is a symbolic link
// where the system allows one.
func enterApp(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "my work")
	if runtime.GOOS != "windows" {
		must(t, os.Symlink(t.TempDir(), folder))
	}
	for name, text := range app {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, name)), 0o700))
		must(t, os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600))
	}
	for _, name := range []string{"internal/core/runtime/overlay", "internal/core/runtime/antithesis", "simtest/connect"} {
		must(t, os.CopyFS(filepath.Join(folder, "fencepost", name), os.DirFS("../../../../"+name)))
	}
	sums, err := os.ReadFile("../../../../go.sum")
	must(t, err)
	must(t, os.WriteFile(filepath.Join(folder, "app", "go.sum"), sums, 0o600))
	t.Chdir(filepath.Join(folder, "app"))
}

func expect(t *testing.T, command *exec.Cmd, wanted ...string) {
	t.Helper()
	out, err := command.CombinedOutput()
	for _, want := range wanted {
		if !strings.Contains(string(out), want) {
			t.Fatalf("%v: %v, without %q:\n%s", command.Args, err, want, out)
		}
	}
}

func TestUsersBuildsGetTheOverlay(t *testing.T) {
	enterApp(t)
	const patched = "dialer: true runtime: true"
	const linked = "linked: example.com/app/mailer"
	plain := func(flags ...string) *exec.Cmd {
		return exec.Command("go", append([]string{"test", "-vet=off", "-v", "-tags=sim"}, flags...)...)
	}
	expect(t, plain("-cover"), patched, linked, "coverage: 100.0% of statements") // in the workspace

	t.Setenv("GOWORK", "off")
	direct, err := Test(t.Context(), []string{"-v", "-tags", "sim"}, io.Discard)
	must(t, err)
	expect(t, direct, patched, linked)
	covered, err := Test(t.Context(), []string{"-v", "-tags", "sim", "-coverpkg=.,./mailer"}, io.Discard)
	must(t, err)
	expect(t, covered, linked, "coverage: 25.0% of statements")
	broken, err := Test(t.Context(), []string{"./broken"}, io.Discard)
	must(t, err)
	expect(t, broken, filepath.FromSlash("broken/broken.go")+`:5:31: cannot use "one"`)
	if text, _ := os.ReadFile("go.mod"); string(text) != app["app/go.mod"] {
		t.Errorf("go.mod was changed:\n%s", text)
	}

	must(t, exec.Command("go", "mod", "vendor").Run())
	expect(t, plain("."), patched, linked)
	expect(t, plain("."), "(cached)")
	must(t, os.WriteFile("mailer/edited.go", []byte("package main\n\nvar _ int = \"edited\"\n"), 0o600))
	expect(t, plain("."), `cannot use "edited"`) // the pass is not reused
	must(t, os.Remove("mailer/edited.go"))

	t.Setenv(Variable, "off")
	expect(t, plain(), "dialer: true runtime: false", "without the runtime overlay", "PASS")
}

func TestAProductionBinaryWithTheOverlayRefusesToStart(t *testing.T) {
	enterApp(t)
	b, err := prepare(nil, ".", io.Discard)
	must(t, err)
	command := b.command(t.Context(), "run", []string{"./server"})
	expect(t, command, "for tests only", "exit status 2")
}

func TestTheOverlayIsLeftOutWhereItDoesNotFit(t *testing.T) {
	for want, b := range map[string]*build{
		"with -race":    {toolchain: toolchain{GOARCH: "s390x"}, given: []string{"-race", "./..."}},
		"with -overlay": {given: []string{"--overlay=own.json"}},
		"not go1.99.1":  {toolchain: toolchain{GOVERSION: "go1.99.1", GOROOT: "go", GOMODCACHE: "mod"}},
	} {
		if err := b.patchRuntime(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := patch(".", "edit.go", []edit{prologue("missing", "")}); err == nil {
		t.Error("an edit without a match was accepted")
	}
}

func TestOnlyBuildsThatMayBeDebuggedHaveDebugInformation(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		arguments []string
		goflags   string
		omitted   bool
	}{
		{arguments: []string{"./..."}, omitted: true},
		{arguments: []string{"-c", "-ldflags=-s -w"}, omitted: true},
		{arguments: []string{".", "-args", "-c"}, omitted: true},
		{arguments: []string{"-c"}},
		{arguments: []string{"-o", "sim.test", "-ldflags=-X main.version=1"}},
		{arguments: []string{"-gcflags", "all=-N -l"}},
		{goflags: "-gcflags=all=-l"},
		{arguments: []string{"-asan"}},
	} {
		t.Setenv("GOFLAGS", c.goflags)
		command, err := Test(t.Context(), c.arguments, io.Discard)
		must(t, err)
		if slices.Contains(command.Args, "-gcflags=all=-dwarf=false") != c.omitted {
			t.Errorf("%+v: %q", c, command.Args)
		}
	}
}

func TestARebuildKeepsTheFlags(t *testing.T) {
	settings := []debug.BuildSetting{
		{Key: "-buildmode", Value: "exe"}, {Key: "-race", Value: "true"},
		{Key: "-tags", Value: "a,b"}, {Key: "GOOS", Value: "linux"},
	}
	want := []string{"-ldflags=-w", "-race=true", "-tags=a,b", "-covermode=atomic"}
	if got := buildFlags(settings, "atomic"); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
