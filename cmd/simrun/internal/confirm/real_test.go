//go:build fencepost_integration

package confirm

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/stress"
)

const realTests = `package real

import (
	"testing"
	"time"
)

func TestSlow(t *testing.T) { time.Sleep(time.Hour) } // 8

func TestBare(t *testing.T) { t.Fail() } // 10

func TestOtherLine(t *testing.T) { t.Error("wrong") } // 12

func TestThenHangs(t *testing.T) { t.Error("wrong"); select {} } // 14
`

func TestOnlyTheSameFailureConfirmsAFinding(t *testing.T) {
	folder := t.TempDir()
	t.Chdir(folder)
	for name, text := range map[string]string{"go.mod": "module example.com/real\n\ngo 1.17\n", "real_test.go": realTests} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		violation finding.Violation
		limit     time.Duration
		want      string
	}{
		{finding.Violation{Test: "TestSlow", Property: stress.NoDeadlock, Site: "real_test.go:8"}, time.Second, "not confirmed: the test is too slow"},
		{finding.Violation{Test: "TestOtherLine", Site: "real_test.go:1"}, time.Minute, "not confirmed: without delays, it fails in another way"},
		{finding.Violation{Test: "TestBare", Site: "real_test.go:10", Bare: true}, time.Minute, "confirmed with the stock Go runtime"},
	} {
		test := Test{ImportPath: "example.com/real", Dir: folder, Flags: []string{"-run=" + c.violation.Test}, TempDir: t.TempDir()}
		result := Run(t.Context(), Finding{Test: test, Violation: c.violation}, c.limit)
		if !strings.HasPrefix(result.String(), c.want) {
			t.Errorf("%s: got %q, want %q", c.violation.Test, result, c.want)
		}
	}

	t.Run("an error before a hang", func(t *testing.T) {
		test := Test{ImportPath: "example.com/real", Dir: folder, Flags: []string{"-run=TestThenHangs"}, TempDir: t.TempDir()}
		binary, err := Build(t.Context(), test)
		if err != nil {
			t.Fatal(err)
		}
		v := finding.Violation{Site: "real_test.go:14", Assertion: true}
		trial := &trial{Finding: Finding{Test: test, Violation: v}, binary: binary, left: time.Minute}
		if outcomes := trial.probe(t.Context(), 1, time.Second); !outcomes[0].Shows(v) || !strings.Contains(trial.command(1), " -v ") {
			t.Error(outcomes, trial.command(1))
		}
	})
}

const oneLineTests = `package real

import ("sync/atomic"; "testing"; "time")

var n int32

func add() { atomic.StoreInt32(&n, atomic.LoadInt32(&n)+1) } // 7

func load() (*int32, int32) { return &n, 1 }

func set() { atomic.StoreInt32(load()) } // 11

func isSlow(f func()) bool { began := time.Now(); f(); return time.Since(began) >= 2*time.Millisecond }

func TestAdd(t *testing.T) { if isSlow(add) { t.Error("slow") } } // 15

func TestSet(t *testing.T) { if isSlow(set) { t.Error("slow") } } // 17
`

func TestSeveralDelaysWithinOneStatementCompile(t *testing.T) {
	folder := t.TempDir()
	t.Chdir(folder)
	for name, text := range map[string]string{"go.mod": "module example.com/real\n\ngo 1.17\n", "real_test.go": oneLineTests} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for line, v := range map[int]finding.Violation{
		7:  {Test: "TestAdd", Site: "real_test.go:15"},
		11: {Test: "TestSet", Site: "real_test.go:17"}, // its inner call has two results
	} {
		at := finding.Source{Path: filepath.Join(folder, "real_test.go"), Line: line}
		hold := finding.Hold{From: at, To: at, Visits: 1}
		test := Test{ImportPath: "example.com/real", Dir: folder, Flags: []string{"-run=" + v.Test}, TempDir: t.TempDir()}
		result := Run(t.Context(), Finding{Test: test, Violation: v, Holds: []finding.Hold{hold, hold}}, time.Minute)
		if !result.Confirmed() {
			t.Errorf("%s: %s", v.Test, result)
		}
	}
}

func TestARealRunPrintsItsRacesDespiteALogPath(t *testing.T) {
	t.Setenv("GORACE", "log_path=races halt_on_error=1")
	b := &Binary{folder: t.TempDir()}
	if err := os.WriteFile(b.path(), []byte("#!/bin/sh\necho $GORACE\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if got := b.Run(t.Context(), time.Minute).Output; got != "log_path=races halt_on_error=1 log_path=stderr\n" {
		t.Errorf("GORACE is %q", got)
	}
}
