//go:build fencepost_integration

package cilog

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestTheRealOutputOfGoTestIsReadInEveryFormat(t *testing.T) {
	program := filepath.Join(t.TempDir(), "failing.test")
	if out, err := exec.Command("go", "test", "-c", "-vet=off", "-o", program, "./testdata/failing").CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	for pattern, want := range map[string][]string{
		"Passes": nil,
		"Passes|Assertion|Table": {
			"TestAssertion: assertion at failing_test.go:12: connecting",
			"TestAssertion: assertion at failing_test.go:13: got 2 jobs, want 3",
			"TestTable/large_input: assertion at failing_test.go:21: the queue is full",
		},
		"Passes|Panic": {"TestPanic: panic at failing_test.go:29: assignment to entry in nil map"},
		"Passes|Hang":  {"TestHang: hang at :0: "},
	} {
		for _, format := range [][]string{
			{program}, {program, "-test.v"}, {program, "-test.fullpath"},
			{"go", "tool", "test2json", "-p", "example.com/failing", program, "-test.v=test2json"},
		} {
			arguments := slices.Concat(format[1:], []string{"-test.run=" + pattern})
			if strings.Contains(pattern, "Hang") {
				arguments = append(arguments, "-test.timeout=300ms")
			}
			log, _ := exec.Command(format[0], arguments...).CombinedOutput() // most of them fail
			wantInEverySaving(t, string(log), want...)
		}
	}
}

func TestALogOnlySelectsAmongTheModulesTests(t *testing.T) {
	packages := []Package{{ImportPath: "example.com/failing", Dir: "testdata/failing", TestGoFiles: []string{"failing_test.go"}}}
	locate := func(log string) (Located, error) {
		failures, err := Read(strings.NewReader(log))
		if err != nil || len(failures) != 1 {
			t.Fatal(failures, err)
		}
		return Locate(failures[0], packages, false)
	}
	const (
		begins, fails = "=== RUN   TestAssertion\n", "--- FAIL: TestAssertion (0.00s)\n"
		logged        = "    failing_test.go:12: connecting\n"
		messages      = logged + "    failing_test.go:13: got 1 jobs, want 3\n"
		ends          = "FAIL\t-race\t0.1s\n"
	)
	if _, err := locate(begins + logged); err != ErrNoFailure {
		t.Error(err)
	}
	for _, log := range []string{fails + messages + ends, messages + ends, begins + messages, messages + fails, messages} {
		located, err := locate(log)
		symptoms := located.Target.Symptoms
		if err != nil || located.Test != "TestAssertion" || !slices.Equal(located.Packages, []string{"example.com/failing"}) {
			t.Errorf("%+v, %v", located, err)
		}
		if len(symptoms) != 1 || symptoms[0].At.From != 13 {
			t.Errorf("want only the assertion, and not the line that logs: %+v", symptoms)
		}
	}
	if _, err := locate(testifyLog); err == nil || !strings.Contains(err.Error(), `"TestPool" is not in this module`) {
		t.Error(err)
	}
}
