// Package overlay builds tests against a patched Go runtime, in which ordinary Go follows the seed
// of a simulation.
//
// The patch is generated from the installed toolchain, and passed to the go command with -overlay.
// Neither the toolchain nor the user's module changes. std.go lists the edits, _std holds the code
// that they call, and package hooks is the interface that the harness sees. The command in rewriter
// makes package variables belong to processes.
package overlay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	// Variable turns the runtime overlay off if it is "off".
	Variable = "FENCEPOST_OVERLAY"
	// fallbackVariable tells a test why it was built without the runtime overlay.
	fallbackVariable = "FENCEPOST_OVERLAY_FALLBACK"
)

// Fallback returns why the running test was built without the runtime overlay. It is empty if
// nobody asked for the overlay.
func Fallback() string {
	reason := os.Getenv(fallbackVariable)
	if hasOtherPatch() {
		return strings.TrimPrefix(reason+"; "+otherSimrun, "; ")
	}
	return reason
}

// toolchain is what go env reports.
type toolchain struct {
	GOROOT, GOVERSION, GOMODCACHE, GOMOD, GOWORK, GOFLAGS, GOARCH, GOHOSTOS, GOHOSTARCH string
}

// build is a go command in preparation.
type build struct {
	toolchain
	cache     cache
	program   string
	own       overlayIndex // the user's
	given     []string     // the user's flags, GOFLAGS first
	flags     []string
	env       []string
	files     map[string]string // of the overlay: contents by path
	fallback  string
	inputs    []string // folders and files of linked programs
	replaced  []string // edits of go.mod, for the downloaded modules that the overlay changes
	revisions []*oldVersion
}

// Test returns the command "go test ARGUMENTS" with the overlay, for the module in the current
// folder. If the overlay cannot be used, tests are built without it, and say so. Notices, such as
// that of a first build, go to progress.
func Test(ctx context.Context, arguments []string, progress io.Writer) (*exec.Cmd, error) {
	b, err := newBuild(arguments)
	if err != nil {
		return nil, err
	}
	if root := b.otherRelease(); root != "" {
		return b.testOfRelease(ctx, root, arguments, progress)
	}
	arguments = b.selectOwnTests(arguments)
	if err := b.addOverlay(allPackages, progress); err != nil {
		return nil, err
	}
	defer PrintProgress(compiling, progress)()
	// go test would compile in silence. It reports any error.
	_ = b.listBuild(ctx, packagesOf(arguments), "-test", "-export", "-f={{.Export}}").Run()
	return b.test(ctx, arguments), nil
}

// ErrTests says that the tests of a module do not compile, although its other packages do.
var ErrTests = errors.New("the tests do not compile")

// Precompile compiles some packages, and then the tests of the module in the current folder, in the
// way that Test does. Go's cache then has that work for the first test.
func Precompile(ctx context.Context, packages []string, progress io.Writer) error {
	b, err := newBuild(nil)
	if err == nil && b.otherRelease() == "" { // our overlay would not fit another
		err = b.addOverlay(allPackages, progress)
	}
	if err != nil {
		return err
	}
	defer PrintProgress(compiling, progress)()
	const quiet = "-f={{/**/}}"
	if len(packages) > 0 {
		if out, err := b.listBuild(ctx, packages, "-export", quiet).CombinedOutput(); err != nil {
			return fmt.Errorf("compiling: %w\n%s", err, out)
		}
	}
	if out, err := b.listBuild(ctx, []string{"./..."}, "-test", "-export", quiet).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %w\n%s", ErrTests, err, out)
	}
	return nil
}

// Compile returns the command "go test -c" for a caller with an overlay of its own. Go takes only
// one, so Compile adds the runtime's files to replace, which the caller passes with -overlay.
func Compile(ctx context.Context, replace map[string]string) (*exec.Cmd, error) {
	b, err := newBuild(nil)
	if err != nil {
		return nil, err
	}
	if root := b.otherRelease(); root != "" {
		return b.compileOfRelease(ctx, root, replace)
	}
	if err := b.addOverlay(allPackages, io.Discard); err != nil {
		return nil, err
	}
	b.flags = slices.DeleteFunc(b.flags, func(f string) bool { return strings.HasPrefix(f, "-overlay=") })
	return b.test(ctx, []string{"-c"}), b.cache.store(b.files, replace)
}

// NoRebuild is an environment entry that keeps a test from Compile from rebuilding itself, which
// would lose the caller's overlay.
const NoRebuild = fallbackVariable + "=" + NotRebuilt

// NotRebuilt is the reason that simtest of any release gives for a missing runtime under NoRebuild.
const NotRebuilt = "it was not available when the test was built"

// noDebugInfo leaves out what takes much of the time to link, as go test itself does.
const noDebugInfo = "-ldflags=-w"

// noDWARF does the same for the compiler.
const noDWARF = "-gcflags=all=-dwarf=false"

// IsUsersFlag reports whether a setting of a binary's build, written as NAME=VALUE, is a flag that
// can change the program, and that neither Go nor this package has added.
func IsUsersFlag(setting string) bool {
	name, _, _ := strings.Cut(setting, "=")
	changesProgram := slices.Contains([]string{"-tags", "-race", "-ldflags", "-gcflags", "-asmflags", "-trimpath"}, name)
	return changesProgram && setting != noDebugInfo && setting != noDWARF
}

// allPackages is the go command's pattern for the main module, or those of the workspace.
const allPackages = "work"

// prepare sets up a build of tests of the packages that match a pattern.
func prepare(arguments []string, tested string, progress io.Writer) (*build, error) {
	b, err := newBuild(arguments)
	if err != nil {
		return nil, err
	}
	return b, b.addOverlay(tested, progress)
}

func newBuild(arguments []string) (*build, error) {
	b := &build{program: "go", files: map[string]string{}}
	settings, err := goOutput("env", "-json")
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(settings, &b.toolchain); err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	b.given = append(splitQuoted(b.GOFLAGS), arguments...)
	if b.cache, err = openCache(); err != nil {
		return nil, err
	}
	return b, b.readOwnOverlay()
}

func (b *build) addOverlay(tested string, progress io.Writer) error {
	if err := b.patchRuntime(); err != nil {
		b.fallback = err.Error()
		fmt.Fprintf(progress, "fencepost: building without the runtime overlay: %s\n", b.fallback)
	}
	if err := b.addOwnFiles(); err != nil {
		return err
	}
	if err := b.patchModules(tested, progress); err != nil {
		return err
	}
	file, err := b.cache.overlay(b.files)
	if _, own := b.flag("toolexec"); err == nil && !own && b.fallback == "" {
		err = b.useRewriter()
	}
	// Without the runtime, another flag would only keep Go from reusing the ordinary build.
	if b.fallback == "" && !b.mayBeDebugged() {
		b.flags = append(b.flags, noDWARF) // a tenth of the compiler's time
	}
	b.flags = append(b.flags, "-overlay="+file)
	if err == nil && b.fallback == "" && b.compilesStd() {
		notice := fmt.Sprintf("fencepost: compiling the standard library of %s with the deterministic runtime, "+
			"and then your tests. The first build can take a few minutes; Go caches it.\n", b.GOVERSION)
		notice += b.flagRemarks()
		if testing.Testing() && progress == os.Stderr {
			tellUser(notice)
		} else {
			fmt.Fprint(progress, notice)
		}
	}
	if err != nil {
		return err
	}
	return b.importRevisions()
}

// compilesStd asks Go's build cache, which may lack what an earlier build with this overlay made.
func (b *build) compilesStd() bool {
	out, _ := b.listBuild(context.Background(), []string{"runtime"}, "-f={{.Stale}}").Output() // an error recurs in the build
	return strings.TrimSpace(string(out)) == "true"
}

// mayBeDebugged reports whether the user sets compiler flags, or keeps a binary that is linked with
// debug information. A binary that is kept beside a profile is for pprof, which needs none.
func (b *build) mayBeDebugged() bool {
	_, tuned := b.flag("gcflags")
	_, compiled := b.flag("c")
	_, saved := b.flag("o")
	linker, _ := b.flag("ldflags")
	isKept := (compiled || saved) && !b.writesProfile()
	return tuned || (isKept && !slices.Contains(strings.Fields(linker), "-w"))
}

func (b *build) writesProfile() bool {
	return slices.ContainsFunc([]string{"cpuprofile", "memprofile", "blockprofile", "mutexprofile"}, func(name string) bool {
		_, given := b.flag(name)
		_, prefixed := b.flag("test." + name)
		return given || prefixed
	})
}

func (b *build) patchRuntime() (err error) {
	if os.Getenv(Variable) == "off" {
		return errors.New(Variable + " is off")
	}
	conflicts := []string{"msan", "asan"}
	if !slices.Contains(raceArchitectures, b.GOARCH) {
		conflicts = append(conflicts, "race")
	}
	for _, name := range conflicts {
		if value, given := b.flag(name); given && value != "false" {
			return errors.New(conflict + name)
		}
	}
	root := b.GOROOT
	if b.downloaded(root) {
		if root, err = b.cache.link(root); err != nil {
			return err
		}
	}
	files, err := stdFiles(root, b.GOVERSION)
	if err != nil {
		return err
	}
	for _, path := range slices.Sorted(maps.Keys(b.own.Replace)) {
		if _, patched := files[path]; patched {
			return fmt.Errorf("%soverlay, which replaces %s too", conflict, path)
		}
	}
	if b.files = files; root != b.GOROOT {
		b.program = filepath.Join(root, "bin", "go"+b.hostExe())
		b.env = append(b.env, "GOROOT="+root, "GOTOOLCHAIN=local")
	}
	return nil
}

// downloaded reports whether a folder is in the module cache. Go refuses overlays there, so such a
// folder is used through a link.
func (b *build) downloaded(folder string) bool {
	relative, err := filepath.Rel(b.GOMODCACHE, folder)
	return err == nil && filepath.IsLocal(relative)
}

func (b *build) test(ctx context.Context, arguments []string) *exec.Cmd {
	// Our -ldflags=-w only saves time. It would replace the user's, since Go takes the last.
	if _, own := b.flag("ldflags"); own && !slices.Contains(b.given, noDebugInfo) {
		arguments = slices.DeleteFunc(slices.Clone(arguments), func(word string) bool { return word == noDebugInfo })
	}
	// vet would analyze the whole patched standard library again.
	return b.command(ctx, "test", append([]string{"-vet=off"}, arguments...))
}

func (b *build) command(ctx context.Context, verb string, arguments []string) *exec.Cmd {
	// Our values include the user's, and the go command takes the last.
	for _, own := range b.flags {
		if name, _, _ := strings.Cut(own[1:], "="); name == "modfile" || name == "overlay" || name == "tags" {
			arguments = withoutFlag(arguments, name)
		}
	}
	command := exec.CommandContext(ctx, b.program, slices.Concat([]string{verb}, b.flags, arguments)...)
	command.Env = slices.Concat(os.Environ(), b.env, []string{fallbackVariable + "=" + b.fallback})
	return command
}

// collectLess raises GOGC for a command that only builds, unless the user has set it. That saves
// the compiler about a fifth of its time. A command that runs tests would pass it on to them.
func collectLess(build *exec.Cmd) *exec.Cmd {
	build.Env = append([]string{"GOGC=400"}, build.Environ()...)
	return build
}

func goOutput(arguments ...string) ([]byte, error) {
	out, err := exec.Command("go", arguments...).Output()
	if failed, is := errors.AsType[*exec.ExitError](err); is {
		err = fmt.Errorf("go %s: %s", arguments[0], strings.TrimSpace(string(failed.Stderr)))
	}
	return out, err
}
