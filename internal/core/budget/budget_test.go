package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLargeFaultsTakeTheirTimeFromTheSearch(t *testing.T) {
	for name, c := range map[string]struct {
		isDefault bool
		left      time.Duration // for the search, after single faults of 8 s
	}{
		"default budget": {true, 20 * time.Second},
		"given budget":   {false, 12 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &Budget{Length: 20 * time.Second, IsDefault: c.isDefault}
			b.Enter(Enumerating)
			time.Sleep(8 * time.Second)
			share := time.Until(b.Enter(Borrowing))
			time.Sleep(share)
			if rest := time.Until(b.Enter(Searching)); share != c.left/2 || rest != c.left/2 {
				t.Errorf("%s: of %v, they get %v and the search %v", name, c.left, share, rest)
			}
		})
	}
}

func TestOnlyTheTimeoutEndsAnExhaustiveStage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{Length: time.Second, TestEnds: time.Now().Add(10 * time.Minute)}
		b.ReserveForReport()
		left := time.Until(b.Enter(Exhausting))
		if left != 9*time.Minute+30*time.Second {
			t.Errorf("the stage gets %v", left)
		}
		time.Sleep(left - time.Second)
		if b.IsSpent() || b.IsCutOff() {
			t.Error("runs are abandoned before the cut-off")
		}
		time.Sleep(2 * time.Second)
		if !b.IsSpent() || !b.IsCutOff() || time.Until(b.Enter(Searching)) > 0 {
			t.Error("the search goes on after the cut-off")
		}
	})
}

func TestFindingsAreExplainedAfterTheCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &Budget{TestEnds: time.Now().Add(10 * time.Minute)}
		b.ReserveForReport()
		time.Sleep(10*time.Minute - 20*time.Second)
		if !b.IsCutOff() || !b.MayExplain() {
			t.Error("20 s before the timeout, the runs must end and their findings be explained")
		}
		time.Sleep(10 * time.Second)
		if b.MayExplain() {
			t.Error("no time is left to print")
		}
	})
}
