// Package long lets a test say that it is slow. Such a test runs only in ".ci/long slow".
package long

import (
	"os"
	"testing"
)

const variable = "LONG_TESTS"

// Asked reports whether slow work is to be done.
func Asked() bool { return os.Getenv(variable) != "" }

// Only skips the test unless slow work is to be done.
func Only(t testing.TB) {
	t.Helper()
	if !Asked() {
		t.Skipf("slow: put %s=all before the command", variable)
	}
}

// MostCases is Only for the case with an index in a long table. Every third case runs everywhere.
func MostCases(t testing.TB, index int) {
	t.Helper()
	if index%3 != 0 {
		Only(t)
	}
}
