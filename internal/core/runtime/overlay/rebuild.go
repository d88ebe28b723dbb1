package overlay

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Rebuilds tells whether the test has called Rebuild, and so works with plain go test.
var Rebuilds bool

// overlayIgnored is the reason that a rebuilt test is given in case it still lacks the runtime.
const overlayIgnored = "the go command ignored it"

// A rebuilt test that has the runtime drops that reason. Otherwise a go test that it starts would
// inherit the variable, and not rebuild itself. TestMain may start one before it calls Rebuild.
func init() {
	if hooks.Runtime != nil && os.Getenv(fallbackVariable) == overlayIgnored {
		_ = os.Unsetenv(fallbackVariable) // the name is valid
	}
}

// Rebuild builds the running test again with the overlay, runs it with the same arguments, and
// exits with its status. It returns if the caller is to run the tests itself: it has the overlay
// already, or cannot get it.
func Rebuild() {
	if Rebuilds = true; hooks.Runtime != nil || os.Getenv(fallbackVariable) != "" {
		return
	}
	if flag.Parse(); flag.Lookup("test.list").Value.String() != "" {
		return
	}
	rebuildAndExit()
}

// rebuildAndExit returns only if the test cannot be built again.
func rebuildAndExit() {
	status, err := rebuildAndRun()
	if err == nil {
		os.Exit(status)
	}
	fmt.Fprintln(os.Stderr, "fencepost: running without the runtime overlay:", err)
	_ = os.Setenv(fallbackVariable, err.Error()) // the reason was just printed
}

var errTimedOut = errors.New("go test's -timeout ended the build with the deterministic runtime; no test has run. " +
	"Go keeps what was compiled: run the test again, or with a longer -timeout")

// compile runs the build. SIGQUIT is how go test ends a test binary that has run out of time.
func compile(command func(context.Context) *exec.Cmd) error {
	quit, stop := signal.NotifyContext(context.Background(), syscall.SIGQUIT)
	defer stop()
	build := collectLess(command(quit))
	build.WaitDelay = time.Second // compilers that outlive the go command hold its pipes
	out, err := build.CombinedOutput()
	if quit.Err() != nil {
		return errTimedOut
	} else if err != nil {
		return fmt.Errorf("go test -c: %w: %s", err, out)
	}
	return nil
}

func rebuildAndRun() (status int, err error) {
	info, known := debug.ReadBuildInfo()
	if !known {
		return 0, errors.New("the test has no build information")
	}
	flags := buildFlags(info.Settings, testing.CoverMode())
	if hasOtherPatch() {
		tellUser("fencepost: simrun is of another release than the one in go.mod, so the test is built again.\n")
		if flags, err = withoutOtherPatch(flags); err != nil {
			return 0, err
		}
	}
	b, err := prepare(flags, ".", os.Stderr)
	if err != nil {
		return 0, err
	}
	folder, err := os.MkdirTemp("", "fencepost-test-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(folder)
	program := filepath.Join(folder, filepath.Base(os.Args[0]))
	flags = append(flags, "-c", "-o", program)
	// Naming the package keeps a test that was copied elsewhere from running that folder's tests.
	if name := strings.TrimSuffix(info.Path, ".test"); name != "command-line-arguments" && name != "" {
		flags = append(flags, name)
	}
	stopTelling := tellProgress(compiling, tellUser)
	err = compile(func(ctx context.Context) *exec.Cmd { return b.test(ctx, flags) })
	stopTelling()
	if errors.Is(err, errTimedOut) {
		fmt.Fprintln(os.Stderr, "fencepost:", err)
		return 1, nil
	} else if err != nil {
		return 0, err
	}
	test := exec.Command(program, os.Args[1:]...)
	// Never empty, so that the new test cannot rebuild itself again.
	test.Env = append(os.Environ(), fallbackVariable+"="+cmp.Or(b.fallback, overlayIgnored))
	test.Env = append(test.Env, consoleVariable+"="+parentConsole())
	test.Stdin, test.Stdout, test.Stderr = os.Stdin, os.Stdout, os.Stderr
	if status, err = run(test); err == nil && status == 0 {
		log, _ := lastValue(os.Args[1:], "test.testlogfile") // the flags may not be parsed yet
		if err := logInputs(log, b.inputs, b.hasUnloggableInputs()); err != nil {
			fmt.Fprintln(os.Stderr, "fencepost:", err)
			return 1, nil
		}
	}
	return status, err
}

// hasUnloggableInputs reports whether the result depends on a branch of git, or on sources outside
// the test's module, which go test never checks again.
func (b *build) hasUnloggableInputs() bool {
	isOutside := func(input string) bool {
		relative, err := filepath.Rel(filepath.Dir(b.GOMOD), input)
		return input != "" && !b.downloaded(input) && (err != nil || !filepath.IsLocal(relative))
	}
	return len(b.revisions) > 0 || slices.ContainsFunc(b.inputs, isOutside)
}

// logInputs adds paths to the log by which go test decides whether a cached pass still holds. The
// binary that go test has built does not contain the linked programs, so it stays the same when
// they are edited. With uncached it adds a line that go test does not know, which then caches
// nothing.
func logInputs(log string, paths []string, uncached bool) error {
	if log == "" || (len(paths) == 0 && !uncached) {
		return nil
	}
	file, err := os.OpenFile(log, os.O_WRONLY|os.O_APPEND, 0)
	if errors.Is(err, os.ErrNotExist) { // then nothing is cached
		return nil
	} else if err != nil {
		return err
	}
	var text strings.Builder
	for _, path := range slices.DeleteFunc(paths, func(path string) bool { return path == "" }) {
		fmt.Fprintf(&text, "open %s\n", path)
	}
	if uncached {
		text.WriteString("uncached by fencepost\n")
	}
	_, err = file.WriteString(text.String())
	return errors.Join(err, file.Close())
}

// run forwards the signals with which go test and users stop a test.
func run(test *exec.Cmd) (status int, err error) {
	if err := test.Start(); err != nil {
		return 0, err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT)
	go func() {
		for received := range signals {
			_ = test.Process.Signal(received) // it may have ended already
		}
	}()
	if test.Wait() != nil {
		return max(1, test.ProcessState.ExitCode()), nil
	}
	return 0, nil
}

// buildFlags returns the flags with which the running test was built, such as -tags and -race.
func buildFlags(settings []debug.BuildSetting, coverMode string) (flags []string) {
	for _, setting := range settings {
		// Go records a build mode even if none was asked for.
		if strings.HasPrefix(setting.Key, "-") && setting.Key != "-buildmode" {
			flags = append(flags, setting.Key+"="+setting.Value)
		}
	}
	if coverMode != "" {
		flags = append(flags, "-covermode="+coverMode)
	}
	flags = append(flags, parentFlags(slices.Contains(flags, "-trimpath=true"))...)
	if len(withoutFlag(flags, "ldflags")) == len(flags) {
		flags = append([]string{noDebugInfo}, flags...)
	}
	return flags
}
