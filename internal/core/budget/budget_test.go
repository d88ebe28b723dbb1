package budget

import (
	"testing"
	"testing/synctest"
	"time"
)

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
