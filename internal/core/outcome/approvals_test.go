package outcome

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

var (
	lost     = Difference{Class: Missing, Source: "orders", Line: "orders lacks its row"}
	told     = Difference{Class: Changed, Source: "orders", Line: `orders.status is "a", not "b"`}
	repeated = Difference{Class: Doubled, Source: "MAIL x/“Dune”", Line: "MAIL x/“Dune” is repeated"}

	crash    = Cause{Kind: injection.Crash}
	declined = Cause{injection.FailedCall, "mail.example"}
)

func ending(cause Cause, all ...Difference) Ending {
	return Ending{Outcome: Of(all...), Causes: []Cause{cause}}
}

func parsed(t *testing.T, text string) *Approvals {
	t.Helper()
	a := &Approvals{}
	if err := a.Parse(text); err != nil {
		t.Fatal(err)
	}
	return a
}

func TestApprovalCoversOnlyItsOutcomeAndItsCauses(t *testing.T) {
	a := parsed(t, "# why\n\n\tApprove  orders.status is “a”, not “b” ;orders lacks its row; When:Crash, # so\nignore POST mail.example/*\n"+
		"approve MAIL x/“Dune” is repeated when: crash, failed call to mail.example\nknown the run does not settle when: unknown result, crash\n")
	afterDecline := ending(Cause{Kind: injection.Shutdown}, repeated)
	afterDecline.UsualCauses = []Cause{declined}
	alsoWithoutFault := afterDecline
	alsoWithoutFault.Usual = []string{repeated.Line}
	for _, c := range []struct {
		Ending
		want Status
	}{
		{ending(crash, lost, told), Approved},
		{ending(NoFault, lost, told), NotApproved},
		{ending(crash, lost), NotApproved},
		{ending(declined, repeated), Approved},
		{ending(Cause{injection.FailedCall, "postgres"}, repeated), NotApproved},
		{ending(crash, lost, told, repeated), Approved},
		{ending(declined, lost, told, repeated), NotApproved},
		{ending(crash, repeated, NotSettled.Of("")), Known},
		{ending(Cause{injection.UnknownResult, "redis"}, NotSettled.Of("")), Known},
		{afterDecline, NotApproved},
		{alsoWithoutFault, Approved},
	} {
		if got := a.Judge(c.Ending).Status; got != c.want {
			t.Errorf("%s: got %d, want %d", c.Line(), got, c.want)
		}
	}
}

func TestTwoOutcomesAtOnceNeedNoThirdLine(t *testing.T) {
	var list List
	var listed []bool
	for _, e := range []Ending{ending(crash, lost), ending(crash, repeated), ending(crash, lost, repeated), ending(declined, lost, repeated)} {
		listed = append(listed, list.Add(new(Approvals).Judge(e)))
	}
	if !slices.Equal(listed, []bool{true, true, false, true}) {
		t.Error(listed)
	}
}

func TestBadLineIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"allow x is missing":                 "must begin with approve, known or ignore",
		"approve":                            "needs something",
		"approve t.n is higher (2, not 1)":   "is no difference",
		"ignore orders.tries, orders.error":  "one table or field",
		"known x is missing when: SIGTERM":   `"SIGTERM" is no cause; the causes are: no fault, rollout, rollback, shutdown, slow call to PEER`,
		"approve x is missing when:":         `"" is no cause`,
		"approve x is missing when: crash x": "is no cause",
	} {
		if err := new(Approvals).Parse("\n" + line); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want %q, got %v", line, want, err)
		}
	}
}

func TestPlainRolloutCoversEachWayOfDeploying(t *testing.T) {
	ways := []Cause{RolloutAtOnce, RolloutFirstOf("api"), RolloutFirstOf("worker"), RolloutSideBySide}
	covers := func(written string, way Cause) bool {
		return parsed(t, "approve api cannot start when: "+written).Judge(ending(way, CannotStart.Of("api"))).Status == Approved
	}
	for _, way := range ways {
		if !covers("rollout", way) || covers("rollback", way) {
			t.Errorf("the released lines misjudge %q", way)
		}
		for _, written := range ways {
			if covers(written.String(), way) != (written == way) {
				t.Errorf("%q misjudges %q", written, way)
			}
		}
	}
}

func TestAStaleLineCoversNothingAndBecomesACommentWithItsReason(t *testing.T) {
	const stale = "known POST /pay loses receipts when: crash or rarer # until we have an outbox"
	file := "# Reviewed in May.\n" + stale + "\napprove " + repeated.Line + " when: crash\n"
	a := parsed(t, file)
	other := Difference{Class: Changed, Source: "orders", Line: "orders.note is set"}
	verdicts := []*Verdict{a.Judge(ending(crash, repeated)), a.Judge(ending(crash, other))}
	if verdicts[0].Status != Approved || verdicts[1].Status != NotApproved {
		t.Errorf("got the statuses %d and %d", verdicts[0].Status, verdicts[1].Status)
	}
	if got, want := a.Review(verdicts).Rewritten(file), strings.Replace(file, stale, StalePrefix+stale, 1); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
