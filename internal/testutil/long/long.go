// Package long lets a slow test say which job of CI runs it, so that plain go test ends within its
// default timeout.
//
// Leave a test to a job of .ci/long if a cheaper test of its feature stays in .ci/run, and the
// ratchet needs none of its notes. Any other slow test names the job "run", which is .ci/run.
package long

import (
	"os"
	"testing"
)

// variable names the job whose tests run too, or is "all".
const variable = "LONG_TESTS"

// Asked reports whether the job's slow work is to be done. Every job asks for that of "run" too.
func Asked(job string) bool {
	asked := os.Getenv(variable)
	return asked == job || asked == "all" || (asked != "" && job == "run")
}

// Only skips the test unless the job asks for it.
func Only(t testing.TB, job string) {
	t.Helper()
	if Asked(job) {
		return
	}
	command := ".ci/long " + job
	if job == "run" {
		command = ".ci/run"
	}
	t.Skipf("slow: run it with %s, or put %s=%s before go test", command, variable, job)
}
