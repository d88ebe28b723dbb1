// Package long lets a slow test say where CI runs it. Plain go test skips such a test.
//
// A test names a step of a job of .ci/long if a cheaper test of its feature stays in .ci/run.
package long

import (
	"os"
	"testing"
)

// variable names the step whose slow tests run too, or is "all". Each step sets it to its own name.
const variable = "LONG_TESTS"

// Asked reports whether the step's slow work is to be done.
func Asked(step string) bool {
	asked := os.Getenv(variable)
	return asked == step || asked == "all"
}

// Only skips the test unless the step asks for it.
func Only(t testing.TB, step string) {
	t.Helper()
	if Asked(step) {
		return
	}
	t.Skipf("slow: run it with .ci/long %s, or put %s=%s before go test", step, variable, step)
}

// MostCases is Only for the case with an index in a long table. Every third case runs everywhere.
func MostCases(t testing.TB, step string, index int) {
	t.Helper()
	if index%3 != 0 {
		Only(t, step)
	}
}
