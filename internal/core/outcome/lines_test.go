package outcome

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// verdictWith returns that of a run with one symptom, in one field of a table.
func verdictWith(s Symptom, source, field string, cause injection.Cause) *Verdict {
	d := Higher.Of(source + "." + field)
	d.Source = source
	d.Records = []Record{{Was: 1, Is: 3, Fields: []string{field}}}
	s.Harm = d.Line
	return new(Approvals).Judge(Ending{Outcome: Outcome{d}, Symptoms: []Symptom{s}, Causes: []Cause{{Kind: cause}}})
}

func TestAKnownLineNeverJoinsTheCausesOfTwoHarms(t *testing.T) {
	extra := func(source string, cause injection.Cause) *Verdict {
		return verdictWith(Symptom{Origin: Origin{Shape: StopsWithExtra, Step: "POST /signin", Effect: source}}, source, "n", cause)
	}
	findings := Group([]*Verdict{extra("tokens", injection.FailedCall), extra("users", injection.Crash), extra("visits", injection.Crash)})
	const want = "POST /signin stops halfway and leaves extra tokens when: failed call or rarer\n" +
		"POST /signin stops halfway and leaves extra users, visits when: crash or rarer"
	if len(findings) != 1 || findings[0].KnownLine() != want {
		t.Fatalf("%d findings, the first with %s", len(findings), findings[0].KnownLine())
	}
	var lines Approvals
	if err := lines.Add(Know, want); err != nil {
		t.Fatal(err)
	}
	for cause, want := range map[injection.Cause]Status{injection.Crash: Known, injection.FailedCall: NotApproved} {
		if got := lines.Judge(extra("users", cause).Ending).Status; got != want {
			t.Errorf("a surplus user when %v has the status %v, want %v", Cause{Kind: cause}, got, want)
		}
	}
}
