package stress

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// tooSlow is a test whose every run is abandoned.
type tooSlow struct{ finding.Subject }

func (tooSlow) Run(faults.Plan, uint64, world.Hooks) (*finding.Outcome, error) {
	return &finding.Outcome{Abandoned: "too slow", Journal: &journal.Journal{}}, nil
}

func TestATestWhoseRunsAreAllAbandonedDoesNotPass(t *testing.T) {
	failures, err := (&Search{Subject: tooSlow{}}).Find()
	if len(failures) > 0 || err == nil || err.Error() != "too slow" {
		t.Errorf("got %v, %v", failures, err)
	}
}

func TestTheStateOfASearchSurvivesJSON(t *testing.T) {
	var state, decoded State
	state.prepare()
	state.Pairs[1<<63] = 3
	state.PassedBy[line{point: `a "b".go`, number: 7, next: 9}] = 2
	state.effort(longPause.name).Tries[line{point: "c.go", site: inChange, number: 1}] = 5
	encoded, err := json.Marshal(state)
	if err == nil {
		err = json.Unmarshal(encoded, &decoded)
	}
	if err != nil || !reflect.DeepEqual(state, decoded) {
		t.Errorf("%v: %+v came back as %+v", err, state, decoded)
	}
}

func TestATargetMatchesWhateverItsNumbersAre(t *testing.T) {
	v := finding.Violation{Property: "the assertion at a_test.go:12", Site: "a_test.go:12", What: "got [1 2 3] after 1.5s\n\tat 0xc0001"}
	at := func(line int) finding.Lines { return finding.Lines{File: "a_test.go", From: line, To: line} }
	for _, c := range []struct {
		symptom finding.Identity
		want    finding.Match
	}{
		{finding.Identity{}, finding.Exact},
		{finding.Identity{Message: "got [7 8] after 20ms at 0xff"}, finding.Exact},
		{finding.Identity{Message: "got nothing"}, finding.NoMatch},
		{finding.Identity{Kind: finding.APanic}, finding.NoMatch},
		{finding.Identity{At: at(12)}, finding.Exact},
		{finding.Identity{At: at(1)}, finding.NoMatch},
		{finding.Identity{Message: "another message", At: at(12)}, finding.NoMatch},
		{finding.Identity{Message: "after", At: at(15), MayHaveMoved: true}, finding.Moved},
		{finding.Identity{Message: "after", At: finding.Lines{File: "b_test.go"}, MayHaveMoved: true}, finding.NoMatch},
	} {
		if got := (&Target{Symptoms: []finding.Identity{c.symptom}}).Match(v); got != c.want {
			t.Errorf("%+v: %v, want %v", c.symptom, got, c.want)
		}
	}
}

func TestAMessageMatchesWhateverItsDatesAndIDsAre(t *testing.T) {
	const text = "job 21ec0a6cbbf4df86 was lost at Wed, 11 Feb 2026 10:17:23 UTC"
	if !finding.HasMessage(text, "job 994a536b4f24d16 was lost at Tue, 29 Dec 2026 15:02:11 UTC") {
		t.Error("it does not match")
	}
}
