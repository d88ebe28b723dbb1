// Package programs tests whole programs and isolated processes, on the programs in its subfolders.
// It is the harness's own; users want [simtest].
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package programs
