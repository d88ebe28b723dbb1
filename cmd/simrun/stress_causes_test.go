//go:build fencepost_integration

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// secondTestOfTheMeter names a test that has the cause of TestPaced. TestBusy is slow: it fails
// in its second run, but the search for further failures then takes minutes of CPU.
func secondTestOfTheMeter(t *testing.T) string {
	if long.Asked() {
		return "TestBusy"
	}
	const source = `package causes

import (
	"testing"
	"time"
)

func TestBrisk(t *testing.T) { addPaced(t, 10, 410*time.Microsecond) }
`
	if err := os.WriteFile("brisk_test.go", []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	return "TestBrisk"
}

func TestStressConfirmsOneSwitchInABusyTest(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/causes")
	_, output := stressResults(t, exitViolated, "-failfast", "-run", "TestBusy", ".")
	wantParts(t, output["TestBusy"], "m.mutex.Lock() // to read", "m.mutex.Lock() // to clear",
		"verdict   code or test: a goroutine was held in the middle of a call of the code, at meter.go:41",
		"confirmed with the stock Go runtime")
	if switches := strings.Count(reproduceLine.FindString(output["TestBusy"]), "switch at="); switches != 1 {
		t.Errorf("the plan has %d switches, want 1:\n%s", switches, output["TestBusy"])
	}
}

func TestStressRanksCausesAndConfirmsThemWithAPatch(t *testing.T) {
	inModule(t, "testdata/causes")
	folder, _ := os.Getwd()
	second := secondTestOfTheMeter(t)
	exit, out, stderr := simrun("stress", "--no-race", "--budget=10h", "--timeout=10m", "--report=out", "-run", second+"|Paced|Rows|Timing|Example", ".")
	if exit != exitViolated {
		t.Fatal(exit, out, stderr)
	}
	wantParts(t, stderr, "with delays for real")
	wantParts(t, out, "stops between", "m.mutex.Lock() // to read", "m.mutex.Lock() // to clear", "meanwhile goroutine ",
		"also      the cause is that of Test", "TestRows/torn fails at", "--- REAL: ",
		"verdict   code or test: a goroutine was held in the middle of a call of the code, at meter.go:41",
		"--- TIMING: 2 more", "left out: 1 example", "3 fail, 5 depend on timing")
	ranked := regexp.MustCompile(`\n2 causes:\n 1. code or test, confirmed: a switch between meter.go:38 and meter.go:41.* and 1 more\)\n` +
		`(    .*\n)+ 2. code or test, confirmed: .*\(TestRows\)\n(    .*\n)+$`)
	if !ranked.MatchString(out) {
		t.Error("the output does not end with its causes:\n" + out)
	}
	wantInOrder(t, readFile(t, "out/junit.xml"), `name="`+second+`"`, `name="TestRows"`, `name="TestTimingOfALease"`)
	wantInOrder(t, readFile(t, "out/index.html"), "1. a switch between meter.go:38", "confirmed with the stock Go runtime", "&#43;&#43;&#43; b/meter.go",
		"2. a switch at causes_test.go", "Tests that depend on timing", "example.com/causes TestTimingOfALease")
	files, _ := filepath.Glob("out/*") // the pattern is valid
	for _, file := range files {
		if strings.Contains(readFile(t, file), folder) {
			t.Errorf("%s names %s", file, folder)
		}
	}
	pages, _ := filepath.Glob("out/*TestRows.html")
	html, _ := os.ReadFile(strings.Join(pages, ""))
	wantParts(t, string(html), "How the goroutines meet", "n.Store(n.Load() &#43; 1)")

	issue, _ := os.ReadFile("out/cause-2.md")
	if wantParts(t, string(issue), "example.com/causes", "````text\ncauses_test.go:", "```diff\n", "git apply delay.patch"); strings.Contains(string(issue), folder) {
		t.Errorf("the page names %s:\n%s", folder, issue)
	}
	_, command, _ := strings.Cut(regexp.MustCompile(`(?m)^go test .*`).FindString(string(issue)), "go ")
	if passed, err := exec.Command("go", shellWords(command)...).CombinedOutput(); err != nil {
		t.Fatalf("it fails without the patch:\n%s", passed)
	}
	if applied, err := exec.Command("git", "apply", "out/cause-2.patch").CombinedOutput(); err != nil {
		t.Fatal(err, string(applied))
	}
	failed, _ := exec.Command("go", append(shellWords(command), "-count=20")...).CombinedOutput()
	wantParts(t, string(failed), "--- FAIL: TestRows/torn")
}

func TestStressTellsTimingFromBugsAndWorkFromHangs(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/causes")
	results, _ := stressResults(t, exitHolds, "--no-real-runs", "-run", "Timing|Polling|OneGoroutine|RawDatagrams", ".")
	if runs := results["TestOneGoroutine"].Runs; runs != 1 {
		t.Errorf("%d runs of a test with one goroutine", runs)
	}
	for test, text := range map[string]string{
		"TestTimingOfALease": ": expired", "TestTimingOfAJob": "causes_test.go:", "TestTimingOfALoggedJob": "causes_test.go:",
		"TestTimingOfASleep": "deadlocked", "TestTimingWithAPrint": "still working",
	} {
		wantClass(t, results, test, stress.Timing, text)
	}
	for _, test := range []string{"TestPolling", "TestOneGoroutine", "TestRawDatagrams"} {
		wantClass(t, results, test, stress.Passes, "")
	}
}

func TestStressFindsABugBehindATickerAtEverySeed(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/causes")
	for _, seed := range []string{"2000", "4000", "6000"} {
		results, _ := stressResults(t, exitViolated, "--no-real-runs", "--seed", seed, "-run", "TestPaced", ".")
		wantClass(t, results, "TestPaced", stress.Fails, "// to clear")
	}
}

func TestStressStatesWhereAGoroutineWasHeld(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/causes")
	_, output := stressResults(t, exitViolated, "--no-real-runs", "-run", "TestRelay|TestBranch|TestBlockedCallback", ".")
	wantParts(t, output["TestRelay"], "verdict   code or test: a goroutine was held in the ")
	wantParts(t, output["TestRelayUnbuffered"], "verdict   code or test: a goroutine was held in the ")
	wantParts(t, output["TestBlockedCallback"], "is deadlocked", "verdict   code or test")
	wantParts(t, output["TestBranch"], "verdict   code or test: a goroutine was held in the middle of a call", "// the buffer was empty")
}

func TestStressKeepsThePanicsOfSynctest(t *testing.T) {
	long.Only(t)
	inModule(t, "testdata/causes")
	results, output := stressResults(t, exitViolated, "--no-real-runs", "-run", "Synctest", ".")
	wantClass(t, results, "TestSynctestPanicsAsUsual", stress.Passes, "")
	wantClass(t, results, "TestSynctestLeak", stress.Fails, "blocked goroutines remain")
	wantParts(t, output["TestSynctestLeak"], "[chan send]", "causes.Either")
}

func TestStressFindsWhatTestsDoToEachOther(t *testing.T) {
	inModule(t, "testdata/causes")
	results, output := stressResults(t, exitViolated, "./late")
	wantClass(t, results, "TestUse", stress.NotSimulated, "it needs an earlier test")
	wantClass(t, results, "TestLeavesATimer", stress.Fails, "after the test has returned")
	wantClass(t, results, "[together]", stress.Fails, "another test has changed the level")
	_, line, _ := strings.Cut(reproduceLine.FindString(output["[together]"]), " stress ")
	replayed, _ := stressResults(t, exitViolated, shellWords(line)...)
	wantClass(t, replayed, "[together]", stress.Fails, "another test has changed the level")

	exit, out, stderr := simrun("stress", "--no-race", "--no-real-runs", "-run", "TestUse", "./late") // without TestCreate
	if wantParts(t, out, "was not compared with go test", "WARNING: nothing was searched"); exit != exitHolds || strings.Contains(stderr, "for real") {
		t.Error(exit, stderr)
	}
}

func TestStressSelectsAndBuildsAsGoTestDoes(t *testing.T) {
	inModule(t, "testdata/causes")
	results, _ := stressResults(t, exitHolds, "-run", "TestRows/(atomic|none)", ".")
	wantClass(t, results, "TestRows", stress.Passes, "")

	for path, body := range map[string]string{"a/b-c": "", "a-b/c": `t.Skip("the second")`, "a/broken": "missing()"} {
		source := "package x\nimport \"testing\"\nfunc TestX(t *testing.T) {" + body + "}\n"
		if os.MkdirAll(path, 0o777) != nil || os.WriteFile(path+"/x_test.go", []byte(source), 0o600) != nil {
			t.Fatal("cannot write", path)
		}
	}
	exit, out, stderr := simrun("stress", "--no-race", "-json", "./a/...", "./a-b/...")
	wantParts(t, out, `"Action":"start","Package":"example.com/causes/a/b-c"}`, `"Action":"pass","Package":"example.com/causes/a/b-c","Test":"TestX"`,
		`"Action":"skip","Package":"example.com/causes/a-b/c"`, `"Action":"fail","Package":"example.com/causes/a/broken"`, "undefined: missing")
	if exit == exitHolds || exit == exitViolated {
		t.Error(exit, stderr)
	}
}

func TestStressTakesTheFlagsOfGoTestAndALogOnStandardInput(t *testing.T) {
	inModule(t, "../../examples/flaky")
	const source = `package flaky

import "testing"

var version string

func TestVersion(t *testing.T) {
	if version != "v7" {
		t.Skip("the linker has not set it")
	}
}
`
	if err := os.WriteFile("version_test.go", []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := []string{"-count=1", "-timeout=0", "-parallel=1", "-mod=readonly", "-failfast", "-ldflags=-X example.com/flaky.version=v7"}
	results, _ := stressResults(t, exitHolds, append(flags, "-run=TestVersion", ".")...)
	wantClass(t, results, "TestVersion", stress.Passes, "")

	log, err := os.Open("ci.log")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	defer func(original *os.File) { os.Stdin = original }(os.Stdin)
	os.Stdin = log
	wantParts(t, stressOutputOf(t, exitViolated, "--from", "-", "--no-real-runs"), "reproduced in run ")
}
