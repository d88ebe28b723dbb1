package simtest

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

const noLeaks = "no goroutine leaks"

// NoLeaks checks that no goroutine of a process stays blocked for ever. A goroutine has leaked if
// no code that may still run can reach the channel, mutex, Cond or WaitGroup that it waits for. So
// an idle worker that can still be woken is no leak. A violation shows the goroutine's stack, and
// where it was started.
//
// A process is checked when it gets SIGTERM, as at the end of a run, and when the main function of
// [World.Go] returns. Its context is then cancelled, and it stays for up to a minute, until its
// goroutines have ended or blocked. Each check may cost a garbage collection.
//
// It does not report a goroutine that keeps waking up, an empty select, or a wait for something
// that a variable outside the main function refers to. It needs the deterministic runtime.
//
// It is not a default check, because it also reports correct programs that leave a goroutine to end
// with the process, such as a command that returns from main while its worker waits for more jobs.
func (w *World) NoLeaks(exceptions ...LeakException) {
	w.otherInvariants++
	if !simos.Available() {
		w.Unchecked("NoLeaks needs the deterministic runtime")
		return
	}
	w.leakExceptions = append(w.leakExceptions, exceptions...)
	w.stores.kernel.Leaks = &simos.LeakWatch{
		Wanted: func() bool { return !w.stopped && w.misuse == nil },
		Ignore: func(stack, started []string) bool {
			return slices.ContainsFunc(w.leakExceptions, func(e LeakException) bool { return e.matches(stack, started) })
		},
		Report: func(what string) { w.failInKernel(noLeaks, what) },
	}
}

// LeakException names goroutines that [World.NoLeaks] ignores. A function is named as in a stack
// trace, such as "example.com/pool.(*Pool).work", or as a violation prints it, without the folders.
type LeakException struct{ top, anywhere, creator string }

// IgnoreTopFunction ignores the goroutines that are blocked in the function.
func IgnoreTopFunction(function string) LeakException { return LeakException{top: function} }

// IgnoreAnyFunction ignores the goroutines that have the function anywhere in their stack.
func IgnoreAnyFunction(function string) LeakException { return LeakException{anywhere: function} }

// IgnoreCreatedBy ignores the goroutines that the function has started, itself or through a callee.
func IgnoreCreatedBy(function string) LeakException { return LeakException{creator: function} }

func (e LeakException) matches(stack, started []string) bool {
	has := func(functions []string, name string) bool {
		return slices.ContainsFunc(functions, func(f string) bool { return f == name || path.Base(f) == name })
	}
	// A violation does not show the frames of package sync, so their caller counts as the top too.
	top := slices.IndexFunc(stack, func(f string) bool { return !isOfSync(f) })
	return has(stack[:top+1], e.top) || has(stack, e.anywhere) || has(started, e.creator)
}

func isOfSync(function string) bool { return strings.HasPrefix(function, "sync.") }

// runMain runs the main function of World.Go.
func (w *World) runMain(ctx context.Context, p *Process, main func(context.Context, *Process) error) error {
	if kernel := w.stores.kernel; kernel == nil || kernel.Leaks == nil {
		return main(ctx, p)
	}
	own, cancel := context.WithCancel(ctx)
	err := main(own, p)
	cancel()
	simos.Current().CheckLeaksAtReturn(err == nil && ctx.Err() == nil)
	return err
}
