// Package hooks reaches the patched Go runtime, if the program was built with the overlay.
//
// The overlay adds a method to runtime.Frames, and a type assertion finds it. So no build tag is
// needed, and the same source compiles with and without the overlay.
package hooks

import (
	_ "embed"
	"runtime"
)

// Runtime is nil without the overlay.
var Runtime = find()

// Source is the file that this package shares with the patched runtime.
//
//go:embed types.go
var Source string

func find() *SimHooks {
	if patched, is := any(new(runtime.Frames)).(interface{ SimHooks() *SimHooks }); is {
		return patched.SimHooks()
	}
	return nil
}
