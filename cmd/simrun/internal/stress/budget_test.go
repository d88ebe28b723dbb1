package stress

import (
	"slices"
	"testing"
	"time"

	core "github.com/fencepost-sim/fencepost/internal/stress"
)

func concurrentTests(count int) []*Test {
	tests := make([]*Test, count)
	for i := range tests {
		tests[i] = &Test{plain: progress{state: core.State{Concurrent: true, Rounds: 1}}}
	}
	return tests
}

// spend gives slices to the tests, one at a time, and returns their sum.
func spend(tests []*Test, total time.Duration) (spent time.Duration) {
	for spent < total {
		t, slice := nextSlice(tests, false, total-spent, 1)
		t.plain.spent += slice
		spent += slice
	}
	return spent
}

func TestEqualTestsGetEqualSharesOfExactlyTheBudget(t *testing.T) {
	tests := concurrentTests(20)
	if spent := spend(tests, time.Minute); spent != time.Minute {
		t.Errorf("%v was spent", spent)
	}
	for i, test := range tests {
		if share := test.plain.spent; share < 2500*time.Millisecond || share > 3500*time.Millisecond {
			t.Errorf("test %d got %v, want about 3s", i, share)
		}
	}
}

func TestSharesFollowWhatATestPromises(t *testing.T) {
	tests := concurrentTests(4)
	usual, changed, sequential, failing := tests[0], tests[1], tests[2], tests[3]
	changed.reachesChange = true
	sequential.plain.state.Concurrent = false
	failing.Findings = []*Finding{{Finding: core.Finding{Class: core.Fails}}}
	spend(tests, 10*time.Minute)
	for test, want := range map[*Test]float64{changed: 4, sequential: 0.25, failing: 0.25} {
		if got := float64(test.plain.spent) / float64(usual.plain.spent); got < 0.8*want || got > 1.2*want {
			t.Errorf("a test got %.2f times the usual share, want %v", got, want)
		}
	}
}

func TestARunningTestGetsNoSecondSlice(t *testing.T) {
	tests := concurrentTests(1)
	tests[0].plain.running = true
	if next, _ := nextSlice(tests, false, time.Minute, 2); next != nil {
		t.Error("it got one")
	}
}

func TestBuildsAreFreeAndEverythingElseEndsWithinOneAndAHalfBudgets(t *testing.T) {
	now := time.Unix(1, 0)
	b := budget{total: time.Minute, cores: 4, now: func() time.Time { return now }}
	now = now.Add(time.Hour) // the builds
	b.charge(40*time.Second, 1)
	if left := b.left(1); left != 50*time.Second {
		t.Errorf("%v is left after 40s on one of four cores", left)
	}
	b.start()
	now = now.Add(time.Minute)
	if b.left(1) != 0 || b.forShrinking() != 5*time.Second || b.forConfirming() != 20*time.Second {
		t.Errorf("after 70s: %v to search, %v to shrink, %v to confirm", b.left(1), b.forShrinking(), b.forConfirming())
	}
	now = now.Add(20 * time.Second)
	if left := b.forConfirming(); left != 0 {
		t.Errorf("%v is left after 90s", left)
	}
}

func TestAFirstRaceRunNeedsSomeBudgetExceptInTheGate(t *testing.T) {
	for _, c := range []struct {
		used         time.Duration
		isGate, want bool
	}{{30 * time.Second, false, true}, {time.Minute, false, false}, {time.Minute, true, true}} {
		tests := concurrentTests(2)
		tests[0].withRace.spent = time.Second
		s := &session{Config: &Config{isGate: c.isGate}}
		s.budget = budget{total: time.Minute, cores: 1, charged: c.used}
		s.Outcome.Packages = []*Package{{Tests: tests}}
		if got := s.chooseSlice(true, raceShare, 1).test == tests[1]; got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
		if s.chooseSlice(true, raceShare, 1).test != nil {
			t.Errorf("%+v: a test gets a second slice", c)
		}
	}
}

func TestARaceBinarySleepsAtItsExitOnlyIfTheUserAsks(t *testing.T) {
	for own, want := range map[string]string{"": "atexit_sleep_ms=0", "atexit_sleep_ms=9": "atexit_sleep_ms=0 atexit_sleep_ms=9"} {
		t.Setenv("GORACE", own)
		if env := (&child{Config: &Config{}}).command(t.Context()).Environ(); !slices.Contains(env, "GORACE="+want) {
			t.Errorf("GORACE is not %q", want)
		}
	}
}
