package cilog

// A small log for each way in which one can be misread.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

const bystanderLog = `==================
WARNING: DATA RACE
Write at 0x00c000012345 by goroutine 8:
  example.com/pool.TestLen.func1()
      /src/pool/pool_test.go:40 +0x44
==================
--- FAIL: TestBystander (0.00s)
    testing.go:1617: race detected during execution of test
--- FAIL: TestLen (0.00s)
    testing.go:1617: race detected during execution of test
`

const ginkgoLog = `------------------------------
• [FAILED] [0.001 seconds]
Pool [It] counts its jobs [slow]
/src/pool/pool_test.go:5

  Timeline >>
  pool_test.go:6: starting
  [FAILED] in [It] - /src/pool/pool_test.go:11 @ 01/02/26 10:00:00.000
  << Timeline

  [FAILED] Expected
      <int>: 2
  to be zero
  In [It] at: /src/pool/pool_test.go:11 @ 01/02/26 10:00:00.000
------------------------------
Summarizing 1 Failure:
  [FAIL] Pool [It] counts its jobs [slow]
  /src/pool/pool_test.go:11
--- FAIL: TestPool (0.01s)
`

const oldGinkgoLog = `• Failure [0.001 seconds]
Pool
/src/pool/pool_test.go:4
  counts its jobs [It]
  /src/pool/pool_test.go:5

  Expected
      <int>: 2
  to be zero

  /src/pool/pool_test.go:11
------------------------------
--- FAIL: TestPool (0.01s)
`

func TestEachFormatIsReadByItsOwnRules(t *testing.T) {
	const fails, symptom = "--- FAIL: TestPool (0.00s)\n", "TestPool: assertion at pool_test.go:11: it is off"
	const message = "    pool_test.go:11: it is off\n"
	for name, c := range map[string]struct {
		log  string
		want []string
	}{
		"an attribute": {
			"=== CONT  TestOther\n=== ATTR  TestPool owner us\n" + message + fails + "--- PASS: TestOther (0.00s)\n", []string{symptom}},
		"a quoted report": {
			fails + message + "        WARNING: DATA RACE\n        --- FAIL: TestQuoted (0.00s)\n        panic: boom\n", []string{symptom}},
		"a marker in a message": {
			"=== RUN   TestPool\n    pool_test.go:11: --- PASS: TestPool (0.00s)\n" + fails,
			[]string{"TestPool: assertion at pool_test.go:11: --- PASS: TestPool (0.00s)"}},
		"a panic in a test that passes": {
			"=== RUN   TestOther\nrecovered from panic: boom\n--- PASS: TestOther (0.00s)\n=== RUN   TestPool\n" + message + fails, []string{symptom}},
		"a panic in a package that passes": {
			"panic: boom\ngoroutine 1 [running]:\nexample.com/a.TestA()\n\t/a_test.go:1 +0x1\nok  \texample.com/a\t0.1s\n" + fails + message, []string{symptom}},
		"the word ok":      {"=== RUN   TestPool\n" + message + "ok after 2s\n" + fails, []string{symptom}},
		"a word of JUnit":  {"it writes a <testsuite> for each\n" + fails + message, []string{symptom}},
		"a printed event":  {fails + message + `        {"Action":"fail","Test":"TestQuoted"}` + "\n", []string{symptom}},
		"gotestsum's fold": {"::group::FAIL example.com/pool.TestPool (0.00s)\n" + message + "::endgroup::\n    a_test.go:1: later\n", []string{symptom}},
		"Gomega": {
			fails + "    pool_test.go:11: \n        Expected\n            <int>: 2\n        to be zero\n",
			[]string{"TestPool: assertion at pool_test.go:11: Expected <int>: 2 to be zero"}},
		"Ginkgo":   {ginkgoLog, []string{"TestPool: assertion at pool_test.go:11: Expected <int>: 2 to be zero"}},
		"Ginkgo 1": {oldGinkgoLog, []string{"TestPool: assertion at pool_test.go:11: Expected <int>: 2 to be zero"}},
		"goleak": {
			"PASS\ngoleak: Errors on successful test run: found unexpected goroutines:\ncreated by example.com/pool.TestPool in goroutine 6\n\t/pool_test.go:3 +0x1\n",
			[]string{"TestPool: assertion at :0: found unexpected goroutines"}},
		"a bystander of a race": {
			bystanderLog, []string{"TestLen: data race at pool_test.go:40: ", "TestBystander: data race at pool_test.go:40: "}},
		"a race on a map": {
			"fatal error: concurrent map writes\n\ngoroutine 8 [running]:\nexample.com/pool.TestPool.func1()\n\t/pool_test.go:9 +0x28\n",
			[]string{"TestPool: panic at pool_test.go:9: concurrent map writes", "TestPool: data race at pool_test.go:9: "}},
		"a deadlock of a goroutine with labels": {
			"fatal error: all goroutines are asleep - deadlock!\n\ngoroutine 7 [chan receive]:\ntesting.(*T).Parallel(0x1)\n\t/go/src/testing/testing.go:1 +0x1\n" +
				"example.com/pool.TestLen(0x1)\n\t/pool_test.go:3 +0x1\n\n" +
				"goroutine 8 [select] {task: poll}:\nexample.com/pool.TestPool(0x1)\n\t/pool_test.go:9 +0x28\n",
			[]string{"TestPool: hang at :0: "}},
		"a timeout of several tests": {
			"panic: test timed out after 10m0s\n\trunning tests:\n\t\tTestA (2s)\n\t\tTestPool (9m0s)\n\t\tTestPool/row (8m0s)\n", []string{"TestPool/row: hang at :0: "}},
	} {
		t.Run(name, func(t *testing.T) { wantInEverySaving(t, c.log, c.want...) })
	}
}

func TestEventsMayBeIndentedSplitOrInterleaved(t *testing.T) {
	const events = `{"Action":"output","Package":"a","Test":"TestA","Output":"panic: boom\n"}
{"Action":"output","Package":"b","Test":"TestB","Output":"=== RUN   TestB\n"}
{"Action":"output","Package":"b","Test":"TestB","Output":"    b_test.go:2: it is"}
{"Action":"output","Package":"a","Test":"TestA","Output":"example.com/a.TestA()\n"}
{"Action":"output","Package":"b","Test":"TestB","Output":" off\n"}
{"Action":"output","Package":"a","Test":"TestA","Output":"\t/a_test.go:1 +0x1\n"}
{"Action":"fail","Package":"a"}
{"Action":"fail","Package":"b","Test":"TestB"}
`
	indented := strings.NewReplacer(`{"`, "{\n  \"", `":"`, `": "`, `","`, "\",\n  \"", `"}`, "\"\n}").Replace(events)
	for _, log := range []string{events, indented} {
		want := []string{"TestA: panic at a_test.go:1: boom", "TestB: assertion at b_test.go:2: it is off"}
		if got := describe(t, log); !slices.Equal(got, want) {
			t.Errorf("got %q in:\n%s", got, log)
		}
	}
}

func TestATestThatWasOnlyWaitingComesLast(t *testing.T) {
	const log = `<testsuite name="m"><testcase name="TestWaiting" classname="m"><error></error></testcase>
<testcase name="TestHang" classname="m"><error>panic: test timed out after 1s</error></testcase></testsuite>`
	failures, err := Read(strings.NewReader(log))
	if err != nil || len(failures) != 2 || failures[0].Test != "TestHang" {
		t.Error(failures, err)
	}
}

func TestALogGivesItsSpecAndItsOrder(t *testing.T) {
	for _, log := range []string{ginkgoLog, oldGinkgoLog} {
		failures, err := Read(strings.NewReader("-test.shuffle 42\n" + log))
		if err != nil || len(failures) != 1 || failures[0].Spec != "counts its jobs" || failures[0].Shuffle != 42 {
			t.Errorf("%+v, %v", failures, err)
		}
	}
}

func TestAGenericMessageHasMovedOnlyIfItsValuesAreTheSame(t *testing.T) {
	failures, err := Read(strings.NewReader(testifyLog))
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	source := "func TestPool(" + strings.Repeat("\nassert.Equal(t, 3, n)", 100)
	if err := os.WriteFile(filepath.Join(folder, "pool_test.go"), []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	located, err := Locate(failures[0], []Package{{Dir: folder, TestGoFiles: []string{"pool_test.go"}}}, false)
	for actual, want := range map[string]finding.Match{"2": finding.Moved, "0": finding.NoMatch} {
		v := finding.Violation{Site: "pool_test.go:80", What: "Error: Not equal: \n\texpected: 3\n\tactual  : " + actual}
		if got := located.Target.Match(v); err != nil || got != want {
			t.Errorf("actual %s: got %v, want %v: %v", actual, got, want, err)
		}
	}
}
