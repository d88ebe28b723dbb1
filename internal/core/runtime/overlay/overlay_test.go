//go:build fencepost_integration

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

	"github.com/fencepost-sim/fencepost/launch"
	"github.com/google/uuid"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/topology"
)

func TestMain(m *testing.M) { launch.Main(m) }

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
	// This stands in for simtest.Main, which needs the whole module.
	"fencepost/launch/launch.go": `package launch

import (
	"os"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
)

func Main(m *testing.M) {
	overlay.Rebuild()
	os.Exit(m.Run())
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
	for _, name := range []string{"internal/core/runtime/overlay", "internal/core/runtime/antithesis", "internal/core/runtime/revision"} {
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

const nestedTest = `package app

import (
	"os/exec"
	"testing"
)

func TestNested(t *testing.T) {
	out, err := exec.Command("go", "test", "-vet=off", "-v", "-tags=sim", "-run=TestBuild").CombinedOutput()
	t.Logf("%v: %s", err, out)
}
`

func TestAGoTestThatARebuiltTestStartsGetsTheOverlay(t *testing.T) {
	enterApp(t)
	must(t, os.WriteFile("nested_test.go", []byte(nestedTest), 0o600))
	expect(t, exec.Command("go", "test", "-vet=off", "-v", "-tags=sim", "-run=TestNested"), "runtime: true")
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
		"with -race":   {toolchain: toolchain{GOARCH: "s390x"}, given: []string{"-race", "./..."}},
		"not go1.99.1": {toolchain: toolchain{GOVERSION: "go1.99.1", GOROOT: "go", GOMODCACHE: "mod"}},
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
		{arguments: []string{"-cpuprofile", "cpu.out", "-o", "sim.test"}, omitted: true},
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
	if got := buildFlags(settings, "atomic"); !slices.Equal(got, append(want, parentFlags(false)...)) {
		t.Errorf("%q, want %q", got, want)
	}
}

// ownApp has a value in each place that a build flag can change.
var ownApp = map[string]string{
	"own/own.go":     "package own\n\nvar Source, Linked = \"disk\", \"unset\"\n",
	"own/removed.go": "package own\n\nfunc init() { Source += \"+\" }\n",
	"own/own_test.go": `package own

import (
	"reflect"
	"runtime"
	"testing"

	"example.com/lib"
	"github.com/fencepost-sim/fencepost/launch"
)

func TestMain(m *testing.M) { launch.Main(m) }

func TestBuild(t *testing.T) {
	t.Log("built:", Source, lib.Version, Linked, reflect.ValueOf(new(runtime.Frames)).MethodByName("SimHooks").IsValid())
}
`,
	"edited.txt":   "package own\n\nvar Source, Linked = \"overlay\", \"unset\"\n",
	"overlay.json": `{"Replace": {"own/own.go": "edited.txt", "own/removed.go": ""}}`,
	"go.mod":       app["app/go.mod"] + "require example.com/lib v0.0.0\nreplace example.com/lib => ./lib1\n",
	"other.mod":    app["app/go.mod"] + "require example.com/lib v0.0.0\nreplace example.com/lib => ./lib2\n",
	"lib1/go.mod":  "module example.com/lib\n",
	"lib1/lib.go":  "package lib\n\nconst Version = 1\n",
	"lib2/go.mod":  "module example.com/lib\n",
	"lib2/lib.go":  "package lib\n\nconst Version = 2\n",
}

func TestTheRuntimeIsAddedToWhatTheUserHasBuilt(t *testing.T) {
	enterApp(t)
	t.Setenv("GOWORK", "off")
	for name, text := range ownApp {
		must(t, os.MkdirAll(filepath.Dir(name), 0o700))
		must(t, os.WriteFile(name, []byte(text), 0o600))
	}
	sums, err := os.ReadFile("go.sum")
	must(t, err)
	must(t, os.WriteFile("other.sum", sums, 0o600))

	flags := []string{"-overlay=overlay.json", "-modfile=other.mod", "-ldflags=-X 'example.com/app/own.Linked=a b'"}
	const want = "built: overlay 2 a b true"
	for _, c := range []struct {
		goflags string
		flags   []string
	}{{flags: flags}, {goflags: `"` + strings.Join(flags, `" "`) + `"`}} {
		t.Setenv("GOFLAGS", c.goflags)
		arguments := append(slices.Clip(c.flags), "-vet=off", "-v", "-count=1", "./own")
		expect(t, exec.Command("go", append([]string{"test"}, arguments...)...), want)
		b, err := prepare(arguments, allPackages, io.Discard)
		must(t, err)
		expect(t, b.test(t.Context(), append([]string{noDebugInfo}, arguments...)), want) // as simrun stress does
	}

	// The go command may be in another folder than the one that it was started in.
	t.Setenv("GOFLAGS", "")
	expect(t, exec.Command("go", "test", "-C", "own", "-vet=off", "-v", "-modfile", "../other.mod"), "built: disk+ 2 unset true")
}

// -trimpath would compile the standard library twice more, so this does not build with it.
func TestLinkerFlagsThatTrimpathHidesComeFromTheCommand(t *testing.T) {
	arguments := splitQuoted(` -trimpath '-ldflags=-X a.b=c'  -run x -mod=mod . -args -modfile=mine`)
	for trimmed, want := range map[bool][]string{true: {"-ldflags=-X a.b=c", "-mod=mod"}, false: {"-mod=mod"}} {
		if got := unrecordedFlags(arguments, nil, trimmed); !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestAnOverlayThatCannotBeIncludedIsNamed(t *testing.T) {
	t.Chdir(t.TempDir())
	if _, err := prepare([]string{"-overlay=missing.json"}, ".", io.Discard); err == nil || !strings.Contains(err.Error(), "-overlay=missing.json: ") {
		t.Error(err)
	}
	b, err := prepare(nil, ".", io.Discard)
	must(t, err)
	patched := filepath.Join(b.GOROOT, "src", "time", "time.go")
	if b.downloaded(b.GOROOT) { // Go itself refuses an overlay there
		return
	}
	b.own.Replace = map[string]string{patched: "mine.go"}
	if err := b.patchRuntime(); err == nil || !strings.Contains(err.Error(), "with -overlay, which replaces "+patched) {
		t.Error(err)
	}
}

func TestABuildWithAnEmptyCacheSaysWhatItDoes(t *testing.T) {
	t.Chdir(t.TempDir())
	notice := func() string {
		var progress strings.Builder
		_, err := prepare(nil, ".", &progress)
		must(t, err)
		return progress.String()
	}
	b, err := prepare(nil, ".", io.Discard)
	must(t, err)
	must(t, b.listBuild(t.Context(), []string{"runtime"}, "-export").Run())
	if got := notice(); got != "" {
		t.Errorf("with a warm cache: %s", got)
	}
	t.Setenv("GOCACHE", t.TempDir())
	if got := notice(); !strings.Contains(got, "compiling the standard library") {
		t.Errorf("with an empty cache: %q", got)
	}
}
