package simos

// Code that acts for a test, although it is in no test file. When it gives up, the test has.

import (
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// testingFiles has the files that name testing.T or its like, each after its package's import path.
var testingFiles = sync.OnceValue(func() map[string]bool {
	files := map[string]bool{}
	if hooks.Runtime == nil {
		return files
	}
	for _, p := range hooks.Runtime.Packages() {
		for name := range strings.FieldsSeq(p.TestingFiles) {
			files[path.Join(p.Path, name)] = true
		}
	}
	return files
})

// helperPackages has those that are named like testutil or httptest, unless other code than tests
// and helpers imports them. That tells a helper from a package such as "attest".
var helperPackages = sync.OnceValue(func() map[string]bool {
	helpers := map[string]bool{}
	if hooks.Runtime == nil {
		return helpers
	}
	all := hooks.Runtime.Packages()
	for _, p := range all {
		helpers[p.Path] = isNamedAsHelper(p.Path)
	}
	for _, p := range all {
		if isNamedAsHelper(p.Path) || p.TestingFiles != "" {
			continue
		}
		for imported := range strings.FieldsSeq(p.Imports) {
			helpers[imported] = false
		}
	}
	return helpers
})

func isNamedAsHelper(importPath string) bool {
	name := path.Base(importPath)
	return strings.HasPrefix(name, "test") || strings.HasSuffix(name, "test")
}

// isTestCode reports whether a frame is a test's or a test helper's.
func isTestCode(frame runtime.Frame) bool {
	importPath := packageOf(frame.Function)
	inHelperPackage := helperPackages()[importPath] && !hasPrefix(frame.Function, tested)
	return SourceOf(frame).InTest || inHelperPackage || testingFiles()[path.Join(importPath, path.Base(frame.File))]
}

// userFrames returns the frames of the user's code in a stack, from the innermost.
func userFrames(stack []uintptr) []runtime.Frame {
	return slices.DeleteFunc(framesOf(stack), func(f runtime.Frame) bool { return !ofUser(f) })
}

// stopsInTestCode reports whether the innermost line of the user's is a test's or a helper's.
func stopsInTestCode(stack []uintptr) bool {
	frames := userFrames(stack)
	return len(frames) > 0 && isTestCode(frames[0])
}

// panicsForTest reports whether the panic statement at which the calling goroutine has died stands
// for a failed assertion, or for a timeout of the test.
func panicsForTest(stack []uintptr, expired Timer) bool {
	frames := userFrames(stack)
	// The closure of an inlined helper is named after the helper's caller, so its file decides.
	besideTimer := len(frames) > 0 && expired.OfTest && frames[0].File == expired.Path
	caller := slices.IndexFunc(frames, func(f runtime.Frame) bool { return !isMust(f.Function) })
	testCallsMust := caller > 0 && isTestCode(frames[caller])
	return stopsInTestCode(stack) || besideTimer || testCallsMust || hooks.Runtime.Switches.IsWatchdog()
}

// isMust reports whether a function's name says that it turns its caller's error into a panic.
func isMust(function string) bool {
	name := strings.TrimSuffix(function, "[...]")
	name = name[strings.LastIndex(name, ".")+1:]
	return strings.HasPrefix(name, "Must") || strings.HasPrefix(name, "must")
}

// blocksACall reports whether a call from a test waits in the code, while a goroutine of the code's
// own cannot send. Unlike a server that waits for work, that is a deadlock of the code, wherever
// the test waits for the call.
func blocksACall(stuck []goroutine) bool {
	var call, sender bool
	for _, g := range stuck {
		frames := userFrames(g.Stack)
		switch {
		case len(frames) == 0 || isTestCode(frames[0]):
		case waitsForLockOfCode(g) && strings.HasSuffix(heldLock(g), staysLocked):
			return true
		case slices.ContainsFunc(frames, isTestCode):
			call = true
		case sending(g):
			sender = true
		}
	}
	return call && sender
}

// waitsForLockOfCode reports whether a goroutine waits for a mutex that the code has locked.
func waitsForLockOfCode(g goroutine) bool {
	if len(g.Holders) == 0 {
		return false
	}
	lockedAt := userFrames([]uintptr{g.Holders[0].LockedAt})
	return len(lockedAt) > 0 && !isTestCode(lockedAt[0])
}

// LockedOut describes the goroutines of the code that wait for a mutex which nothing is going to
// unlock, or returns "". A test that times out then has not merely been impatient. p may be nil.
func (p *Process) LockedOut() string {
	if p == nil || !p.state.Test {
		return ""
	}
	now := time.Now().UnixNano()
	graph := waitGraph{&p.state, hooks.Runtime.Blocked(&p.state, false), now + int64(stuckAfter)}
	if !slices.ContainsFunc(graph.goroutines, func(g goroutine) bool { return g.Holders != nil }) {
		return "" // stacks are costly
	}
	graph.goroutines = hooks.Runtime.Blocked(&p.state, true)
	slices.Reverse(graph.goroutines)
	mayGoOn := slices.ContainsFunc(graph.goroutines, func(g goroutine) bool {
		return g.External && slices.ContainsFunc(userFrames(g.Stack), func(f runtime.Frame) bool { return !isTestCode(f) })
	})
	self := CurrentGoroutine()
	for _, g := range graph.goroutines {
		chain := graph.follow([]goroutine{g}, map[int]bool{})
		if chain == nil || !waitsForLockOfCode(g) {
			continue
		}
		last := chain[len(chain)-1]
		isHeldByCaller := slices.ContainsFunc(last.Holders, func(h hooks.SimHolder) bool { return h.ID == self })
		// Any goroutine may unlock a mutex, so one that a pause has held up may still do it.
		const clearly = 4
		outlastsPauses := time.Duration(now-last.Since) > clearly*p.paused
		if last.Holders != nil && !isHeldByCaller && (!mayGoOn || outlastsPauses) {
			return p.describeWaits(chain)
		}
	}
	return ""
}
