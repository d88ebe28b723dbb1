package cilog

import (
	"encoding/binary"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// describe reads a log, and returns a line for each symptom of each failure.
func describe(t *testing.T, log string) []string {
	t.Helper()
	failures, err := Read(strings.NewReader(log))
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, f := range failures {
		for _, s := range f.Symptoms {
			lines = append(lines, fmt.Sprintf("%s: %s at %s:%d: %s", f.Test, s.Kind, s.At.File, s.At.From, s.Message))
		}
	}
	return lines
}

func withPrefix(prefix string) func(string) string {
	return func(log string) string { return regexp.MustCompile(`(?m)^`).ReplaceAllLiteralString(log, prefix) }
}

func inUTF16(log string) string {
	var encoded []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + log)) {
		encoded = binary.LittleEndian.AppendUint16(encoded, unit)
	}
	return string(encoded)
}

// savings are the ways in which people save a log.
var savings = map[string]func(string) string{
	"as it is":          func(log string) string { return log },
	"CRLF":              func(log string) string { return strings.ReplaceAll(log, "\n", "\r\n") },
	"UTF-16":            inUTF16,
	"GitHub's archive":  withPrefix("2026-03-01T10:00:00.1234567Z "),
	"gh run view --log": withPrefix("test (1.26)\tRun go test\t2026-03-01T10:00:00.1234567Z "),
	"Jenkins":           withPrefix("[2026-03-01T10:00:00.123Z] "),
	"a web page":        func(log string) string { return strings.ReplaceAll(log, "go:13: ", "go:13:\u00a0") },
	"Docker":            withPrefix("#12 3.456 "),
	"Buildkite":         withPrefix("\x1b_bk;t=1700000000000\a"),
	"colours":           func(log string) string { return withPrefix("\x1b[31m")(strings.ReplaceAll(log, "\n", "\x1b[0m\n")) },
	"among other steps": func(log string) string { return "go: downloading a v1\n" + log + "make: *** [test] Error 1" },
}

func wantInEverySaving(t *testing.T, log string, want ...string) {
	t.Helper()
	for name, save := range savings {
		if got := describe(t, save(log)); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q, in:\n%s", name, got, want, log)
		}
	}
}

const testifyLog = `--- FAIL: TestPool (0.01s)
    pool_test.go:81: 
        	Error Trace:	C:/Users/runner/pool/pool_test.go:81
        	Error:      	Not equal: 
        	            	expected: 3
        	            	actual  : 2
        	Test:       	TestPool
    pool_test.go:90: 
        	Error Trace:	/home/runner/pool/pool_test.go:90
        	Error:      	Received unexpected error:
        	            	pool is closed
        	Test:       	TestPool
FAIL
FAIL	example.com/pool	0.012s
`

const raceLog = `==================
WARNING: DATA RACE
Write at 0x00c000012345 by goroutine 8:
  example.com/pool.(*Pool).put()
      /src/pool/pool.go:40 +0x44

Previous read at 0x00c000012345 by goroutine 7:
  example.com/pool.(*Pool).Len()
      /src/pool/pool.go:55 +0x3a
  example.com/pool.TestLen()
      /src/pool/pool_test.go:12 +0x9c
==================
--- FAIL: TestLen (0.00s)
    testing.go:1617: race detected during execution of test
FAIL
`

const junitLog = `<?xml version="1.0" encoding="UTF-8"?>
<testsuites><testsuite name="example.com/pool">
<testcase classname="example.com/pool" name="TestLen"></testcase>
<testcase classname="example.com/pool" name="TestPool"><failure message="Failed">=== RUN   TestPool&#xA;    pool_test.go:81: 2 &lt; 3&#xA;--- FAIL: TestPool (0.01s)&#xA;</failure></testcase>
</testsuite></testsuites>
`

func TestMessagesOfTestifyRacesAndJUnitAreRead(t *testing.T) {
	wantInEverySaving(t, testifyLog,
		"TestPool: assertion at pool_test.go:81: Not equal",
		"TestPool: assertion at pool_test.go:90: Received unexpected error: pool is closed")
	wantInEverySaving(t, raceLog, "TestLen: data race at pool.go:40: ", "TestLen: data race at pool.go:55: ")
	wantInEverySaving(t, junitLog, "TestPool: assertion at pool_test.go:81: 2 < 3")
}

func TestALogThatIsCutOffKeepsItsFailure(t *testing.T) {
	_, withoutStart, _ := strings.Cut(testifyLog, "pool_test.go:81: \n")
	withoutEnd, _, _ := strings.Cut(testifyLog, "expected")
	raceAlone, _, _ := strings.Cut(raceLog, "--- FAIL")
	openJUnit, _, _ := strings.Cut(junitLog, "</testcase>\n</testsuite>")
	for log, want := range map[string]string{
		withoutStart: "TestPool: assertion at pool_test.go:81: Not equal",
		withoutEnd:   "TestPool: assertion at pool_test.go:81: Not equal",
		raceAlone:    "TestLen: data race at pool.go:40: ",
		openJUnit:    "TestPool: assertion at pool_test.go:81: 2 < 3",
	} {
		if got := describe(t, log); !slices.Contains(got, want) {
			t.Errorf("got %q, want %q, in:\n%s", got, want, log)
		}
	}
}

func TestACompressedLogIsRefused(t *testing.T) {
	if _, err := Read(strings.NewReader("\x1f\x8b\x08")); err == nil || !strings.Contains(err.Error(), "unpack") {
		t.Error(err)
	}
}

// chatter is a long log of tests that never end. It measures the live heap when it is exhausted.
type chatter struct {
	lines int
	heap  uint64
}

func (c *chatter) Read(into []byte) (int, error) {
	if c.lines == 0 {
		var memory runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&memory)
		c.heap = memory.HeapAlloc
		return 0, io.EOF
	}
	c.lines--
	return copy(into, fmt.Sprintf("=== RUN   Test%d\n    a_test.go:1: %0300d\n", c.lines, c.lines)), nil
}

func TestALongLogTakesLittleMemory(t *testing.T) {
	long := &chatter{lines: 60_000} // 20 MB
	failures, err := Read(io.MultiReader(long, strings.NewReader(testifyLog)))
	if err != nil || len(failures) != 1 || long.heap > 5<<20 {
		t.Errorf("%v, %d failures, %d bytes of heap", err, len(failures), long.heap)
	}
}

func TestTheTextOfTheFlagIsAMessageALineOrBoth(t *testing.T) {
	at := finding.Lines{File: "pool_test.go", From: 81, To: 81}
	for text, want := range map[string]finding.Identity{
		"pool is closed":               {Message: "pool is closed"},
		"pool/pool_test.go:81":         {At: at},
		"  pool_test.go:81: it is off": {Message: "it is off", At: at, MayHaveMoved: true},
		"panic: close of nil channel":  {Kind: finding.APanic, Message: "close of nil channel"},
		"panic: test timed out after":  {Kind: finding.AHang},
		"WARNING: DATA RACE":           {Kind: finding.ARace},
	} {
		if got := TargetOf(text).Symptoms; len(got) != 1 || got[0] != want {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}

func FuzzRead(f *testing.F) {
	for _, log := range []string{testifyLog, raceLog, junitLog} {
		for _, save := range savings {
			f.Add(save(log))
		}
	}
	f.Add(`{"Action":"output","Package":"a","Test":"TestA","Output":"panic: test timed out after 1s\n"}`)
	f.Fuzz(func(t *testing.T, log string) {
		failures, _ := Read(strings.NewReader(log)) // any input may be refused
		if len(failures) > maxFailures {
			t.Errorf("%d failures", len(failures))
		}
		for _, failure := range failures {
			if len(failure.Symptoms) > maxSymptoms {
				t.Errorf("%d symptoms", len(failure.Symptoms))
			}
			if located, err := Locate(failure, nil, true); err == nil {
				t.Errorf("a module without packages has %+v", located)
			}
		}
	})
}
