//go:build fencepost_integration

package stress

import (
	"errors"
	"io"
	"os"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

func TestADeadlockIsConfirmedWithoutAnyTimeout(t *testing.T) {
	const tests = `package m; import ("sync"; "testing"; "time")
func lockTwice() { var m sync.Mutex; m.Lock(); m.Lock() }
func TestStuck(*testing.T) { lockTwice() }
func TestSlow(*testing.T) { time.Sleep(300 * time.Millisecond) }
func await(c <-chan time.Time) { <-c }
func TestNever(*testing.T) { await(nil) }
func TestLate(*testing.T) { await(time.After(400 * time.Millisecond)) }
`
	folder := t.TempDir()
	t.Chdir(folder)
	s, err := newSession(&Config{}, &Status{Out: io.Discard})
	err = errors.Join(err, os.WriteFile("go.mod", []byte("module m\n"), 0o600), os.WriteFile("m_test.go", []byte(tests), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	j := &stockJudge{session: s}
	p := &Package{TestedPackage: overlay.TestedPackage{ImportPath: "m", Dir: folder}}
	for _, c := range []struct{ test, site, excuse string }{
		{"TestStuck", "m_test.go:2", ""},
		{"TestSlow", "m_test.go:2", core.OnlyWhenSimulated},
		{"TestNever", "m_test.go:5", ""},
		{"TestLate", "m_test.go:5", core.OnlyWhenSimulated},
	} {
		f := failureAt(c.site, "the test is deadlocked")
		f.Violation.Property = core.NoDeadlock
		f.Test = &Test{Package: p, Name: c.test, unsettled: []*Finding{f}}
		if got := j.stockExcuse(t.Context(), f.Test); got != c.excuse || f.Real.Confirmed() != (got == "") {
			t.Errorf("%s: got %q and %v", c.test, got, f.Real)
		}
		if f.Test.stock.Took >= s.timeout() {
			t.Errorf("%s has waited for the timeout", c.test)
		}
	}
}
