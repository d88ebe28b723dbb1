package stress

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

func TestATargetMatchesWhatDiffersOnlyByMachineAndRun(t *testing.T) {
	failure := finding.Violation{Site: "pool_test.go:81", What: "got 2 of 30 at 0xc000123 from /home/me/pool/mock.go:26 too late"}
	race := finding.Violation{Property: NoRace, Site: "pool.go:10 races with pool.go:50", What: "called from other.go:7"}
	at := func(file string, line int) Lines { return Lines{File: file, From: line, To: line} }
	for _, c := range []struct {
		violation finding.Violation
		symptom   Symptom
		want      Match
	}{
		{failure, Symptom{Message: "got 17 of 30 at 0xff"}, Exact},
		{failure, Symptom{Message: `from D:\a\pool\mock.go:26 too late`}, Exact},
		{failure, Symptom{Message: "from /home/me"}, Exact},
		{failure, Symptom{Message: "too early"}, NoSymptom},
		{failure, Symptom{Kind: APanic}, NoSymptom},
		{failure, Symptom{At: at("pool_test.go", 78)}, NoSymptom},
		{failure, Symptom{At: at("pool_test.go", 78), MayHaveMoved: true}, Moved},
		{race, Symptom{At: at("pool.go", 50), Also: at("pool.go", 10)}, Exact},
		{race, Symptom{At: at("pool.go", 10), Also: at("other.go", 7)}, NoSymptom},
	} {
		target := &Target{Symptoms: []Symptom{c.symptom}}
		if got := target.Match(c.violation); got != c.want {
			t.Errorf("%+v: got %v, want %v", c.symptom, got, c.want)
		}
	}
}
