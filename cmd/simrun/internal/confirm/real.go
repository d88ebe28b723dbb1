package confirm

// The only place that runs a test for real: with the stock toolchain, outside any simulation.

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/text/ginkgo"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/stress"
)

// Test selects tests of one package, as the arguments of go test do.
type Test struct {
	ImportPath, Dir string
	// BuildFlags are for the go command.
	BuildFlags []string
	// Flags are those of package testing, without their prefix: -run=X.
	Flags []string
	// Args are the test's own flags.
	Args []string
	// TempDir is the folder for binaries, and for the temporary files of the test.
	TempDir string
}

// Command returns the go test command with more flags, for any folder of the tested module.
func (t Test) Command(more ...string) string {
	words := slices.Concat([]string{"go", "test", t.ImportPath}, more, t.BuildFlags)
	for _, flag := range t.Flags {
		words = append(words, strings.SplitN(flag, "=", 2)...)
	}
	return shell.Join(append(words, t.Args...)...)
}

// Binary is a test that the stock toolchain has built.
type Binary struct {
	Test
	folder string
}

// Build builds a test as it is. Close removes the binary.
func Build(ctx context.Context, t Test) (*Binary, error) {
	folder, err := os.MkdirTemp(t.TempDir, "real-")
	if err != nil {
		return nil, err
	}
	b := &Binary{Test: t, folder: folder}
	if err := b.rebuild(ctx, nil); err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

// Close removes the binary.
func (b *Binary) Close() {
	_ = os.RemoveAll(b.folder) // the caller removes TempDir in the end
}

func (b *Binary) path() string { return filepath.Join(b.folder, "real.test") }

// rebuild builds the test with some files replaced.
func (b *Binary) rebuild(ctx context.Context, files sources) error {
	// Without debug information, linking takes half the time. The user's own -ldflags come later.
	arguments := append([]string{"test", "-c", "-vet=off", "-ldflags=-w", "-o", b.path()}, b.BuildFlags...)
	if files != nil {
		path, err := files.overlay(b.folder)
		if err != nil {
			return err
		}
		arguments = append(arguments, "-overlay="+path)
	}
	_, err := b.goCommand(ctx, append(arguments, b.ImportPath)...)
	return err
}

// Ending is the way in which a real run has ended.
type Ending int

// The endings.
const (
	Passed Ending = iota
	// Failed says that a test has failed, or that the binary has exited with an error.
	Failed
	// Panicked includes fatal errors.
	Panicked
	// Blocked says that the time was up, and that no goroutine could run.
	Blocked
	// TooSlow says that the time was up while the test was still at work.
	TooSlow
)

// Outcome is the result of one real run.
type Outcome struct {
	Ending Ending
	// Output has all that the run has printed. If its time was up, that includes every stack.
	Output string
	Took   time.Duration
}

// Run runs the test for at most the given time, with more flags of package testing.
func (b *Binary) Run(ctx context.Context, limit time.Duration, more ...string) Outcome {
	// The test sees the deadline of go test, since it may derive its own from that.
	arguments := []string{"-test.paniconexit0", "-test.timeout=" + (limit + 10*time.Minute).String()}
	for _, flag := range slices.Concat(b.Flags, more) {
		arguments = append(arguments, "-test."+flag[1:])
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	command := exec.CommandContext(limited, b.path(), append(arguments, b.Args...)...)
	command.Dir = b.Dir
	command.Env = append(command.Environ(), overlay.NoRebuild, "TMPDIR="+b.TempDir)
	if options := os.Getenv("GORACE"); strings.Contains(options, "log_path") {
		command.Env = append(command.Env, "GORACE="+options+" log_path=stderr") // Shows needs the reports
	}
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGQUIT) } // it prints the stacks
	command.WaitDelay = time.Second
	began := time.Now()
	output, err := command.CombinedOutput()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // the test has passed, and left a child that holds its output open
	}
	ending := endingOf(string(output), err != nil, limited.Err() != nil)
	return Outcome{Ending: ending, Output: string(output), Took: time.Since(began)}
}

var (
	crashLine      = regexp.MustCompile(`(?m)^(panic|fatal error): `)
	goroutineState = regexp.MustCompile(`(?m)^goroutine [1-9]\d* [^\[\n]*\[([^,\]]+)`)
)

func endingOf(output string, failed, timedOut bool) Ending {
	switch {
	case !failed:
		return Passed
	case timedOut && isBlocked(output):
		return Blocked
	case timedOut:
		return TooSlow
	case crashLine.MatchString(output):
		return Panicked
	}
	return Failed
}

// isBlocked reports whether a dump has goroutines, and none that can run.
func isBlocked(dump string) bool {
	goroutines := goroutineState.FindAllStringSubmatch(dump, -1)
	for _, g := range goroutines {
		if g[1] == "running" || g[1] == "runnable" {
			return false
		}
	}
	return len(goroutines) > 0
}

// WaitsForMutex reports whether the run's stacks have a goroutine that waits for a mutex.
func (o Outcome) WaitsForMutex() bool {
	goroutines := goroutineState.FindAllStringSubmatch(o.Output, -1)
	return slices.ContainsFunc(goroutines, func(g []string) bool { return strings.Contains(g[1], "Mutex.") })
}

// Shows reports whether the run has failed in the same way as a simulated one, and at its line.
func (o Outcome) Shows(v finding.Violation) bool {
	atSite := finding.Mentions(o.Output, v.Site)
	switch v.Property {
	case stress.NoRace:
		mentioned := func(at finding.Source) bool { return finding.Mentions(o.Output, at.String()) }
		return strings.Contains(o.Output, "WARNING: DATA RACE") && slices.ContainsFunc(v.Lines(), mentioned)
	case stress.NoDeadlock, stress.Ends:
		// A deadlock or a leak in synctest.Test is a panic.
		inSynctest := o.Ending == Panicked && strings.Contains(o.Output, "panic: deadlock: ")
		return (o.Ending == Blocked || inSynctest) && atSite
	case stress.NoPanic, stress.NoFatal:
		return o.Ending == Panicked && atSite
	case stress.Succeeds:
		return o.Ending == Failed && !strings.Contains(o.Output, "--- FAIL")
	}
	if o.Ending == Panicked && atSite && strings.Contains(o.Output, " in goroutine after ") {
		return true // the assertion has failed after the end of its test, so only a stack names it
	}
	if v.Bare { // t.Fail prints no line
		return strings.Contains(o.Output, "--- FAIL: "+v.Test+" (")
	}
	isSpec := func(f ginkgo.Failure) bool { return finding.Source{Path: f.Path, Line: f.Line}.String() == v.Site }
	return o.Ending != Passed && (strings.Contains(o.Output, " "+v.Site+":") || slices.ContainsFunc(ginkgo.Read(o.Output), isSpec))
}
