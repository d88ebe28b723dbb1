// Package antithesis interprets the calls that a program makes of the Antithesis Go SDK.
//
// The overlay makes each exported function of the SDK's packages assert and lifecycle pass its name
// and arguments to the handler. Nothing here imports the SDK, and no signature is compiled in: a
// version that differs from the known ones still builds, and its calls are Unknown. Package random
// needs no patch, since it reads math/rand or crypto/rand, which follow the seed.
package antithesis

import (
	"strings"
	_ "unsafe" // for go:linkname
)

const (
	// Module is the SDK's module path.
	Module = "github.com/antithesishq/antithesis-sdk-go"
	// Assert and Lifecycle are the packages that the overlay patches.
	Assert, Lifecycle = Module + "/assert", Module + "/lifecycle"

	self = "github.com/fencepost-sim/fencepost/internal/core/runtime/antithesis"
	// HandlerSymbol and PatchedSymbol are the variables that the patch shares with this package.
	HandlerSymbol, PatchedSymbol = self + ".handler", self + ".patched"
)

//lint:ignore U1000 the patched SDK calls it
//go:linkname handler
var handler func(function string, arguments []any) (skip bool)

//go:linkname patched
var patched bool

// Handle sets the function that gets each call in a simulation. If that returns true, the SDK's own
// code does not run. Call Handle during initialization.
func Handle(handle func(function string, arguments []any) (skip bool)) { handler = handle }

// Owns reports whether an import path, or the name of a function, is of any version of the SDK.
func Owns(name string) bool {
	return name == Module || strings.HasPrefix(name, Module+"/") || strings.HasPrefix(name, Module+".")
}

// Understood reports whether the calls of a package of the SDK are simulated in this binary.
func Understood(path string) bool {
	switch folder, _, _ := strings.Cut(strings.TrimPrefix(path, Module+"/"), "/"); folder {
	case "assert":
		return path == Assert && patched
	case "lifecycle":
		return path == Lifecycle
	case "random", "internal", "instrumentation":
		return true
	}
	return false
}
