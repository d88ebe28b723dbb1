package simos

// Calls of the Antithesis SDK, on their way to the simulation that makes them.

import (
	"cmp"
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/antithesis"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// sdkKernels has the kernel of each simulation, by its bubble, for checks: they run in no process.
var sdkKernels sync.Map

func init() { antithesis.Handle(dispatchSDK) }

// OnSDK passes the simulation's calls of the SDK to handle, until stop is called. k may be nil.
func (k *Kernel) OnSDK(handle func(antithesis.Call)) (stop func()) {
	if k == nil {
		return func() {}
	}
	bubble := hooks.Runtime.Bubble()
	k.onSDK = handle
	sdkKernels.Store(bubble, k)
	return func() { sdkKernels.Delete(bubble) }
}

// dispatchSDK skips the SDK's own code unless the process is isolated. That code remembers in
// package variables which assertions it has seen, and takes locks only for a new one, so a run's
// schedule would depend on earlier runs. An isolated process has its own variables, and kept plans
// count on those locks.
func dispatchSDK(function string, arguments []any) (skip bool) {
	var k *Kernel
	p := Current()
	if p != nil {
		k = p.kernel
	} else if found, known := sdkKernels.Load(hooks.Runtime.Bubble()); known {
		k = found.(*Kernel)
	}
	if k == nil || k.onSDK == nil {
		return false
	}
	call := antithesis.Parse(function, arguments)
	k.onSDK(call)
	return call.Kind != antithesis.Unknown && (p == nil || p.state.Globals == nil)
}

// SDKCaller returns the line that has called the SDK, and the user's frames that led there.
func SDKCaller() (at Source, site, stack string) {
	inSDK := false
	for frames, more := runtime.CallersFrames(callers()), true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		switch line := lineOf(frame); {
		case antithesis.Owns(frame.Function):
			inSDK = true
		case strings.HasPrefix(frame.Function, "runtime."):
		case inSDK && site == "":
			at = SourceOf(frame)
			site = line
		case inSDK && ofUser(frame):
			stack += fmt.Sprintf("\n    %s %s", line, path.Base(frame.Function))
		}
	}
	return at, cmp.Or(site, "a go statement"), stack
}

// SDKUse is what the test binary links of the SDK.
type SDKUse struct {
	// Asserts says that a package of the user's own imports the assertions.
	Asserts  bool
	Packages []string // those that do
	// NotUnderstood lists the packages whose calls do not reach the simulation.
	NotUnderstood []string
}

// LinkedSDK needs the runtime overlay.
var LinkedSDK = sync.OnceValue(func() (use SDKUse) {
	for _, p := range hooks.Runtime.Packages() {
		if antithesis.Owns(p.Path) && !antithesis.Understood(p.Path) {
			use.NotUnderstood = append(use.NotUnderstood, p.Path)
		}
		if p.Own && slices.Contains(strings.Fields(p.Imports), antithesis.Assert) {
			use.Asserts, use.Packages = true, append(use.Packages, p.Path)
		}
	}
	return use
})

// Asserts reports whether the image includes the SDK's assertions.
func (image *Image) Asserts() bool { return image.asserts }
