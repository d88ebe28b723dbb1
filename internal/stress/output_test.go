package stress

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

func TestARealRunShowsALogsFailureAndNoOther(t *testing.T) {
	at := func(line int, message string) finding.Identity {
		lines := finding.Lines{File: "a_test.go", From: line, To: line}
		return finding.Identity{Kind: finding.AnAssertion, Message: message, At: lines, MayHaveMoved: true, MayBeReworded: true}
	}
	target := &Target{Test: "TestA/row", Symptoms: []finding.Identity{at(5, "starting"), at(9, "it is lost")}}
	const logged, fails = "    a_test.go:5: starting\n", "--- FAIL: TestA/row (0.00s)\n"
	for name, c := range map[string]struct {
		output, passing string
		want            finding.Match
	}{
		"the same":                {fails + logged + "    a_test.go:9: it is lost\n", "", finding.Exact},
		"one of its lines":        {fails + "    a_test.go:9: it is lost\n", "", finding.Exact},
		"only what it logs":       {fails + logged + "    a_test.go:7: no config\n", "", finding.NoMatch},
		"what a pass logs too":    {fails + logged + "    a_test.go:7: no config\n", logged, finding.NoMatch},
		"another line":            {fails + "    a_test.go:12: it is lost\n", logged, finding.Moved},
		"another message":         {fails + "    a_test.go:9: it is gone\n", logged, finding.Reworded},
		"another row's message":   {"--- FAIL: TestA/other (0.00s)\n    a_test.go:9: it is gone\n", logged, finding.NoMatch},
		"a panic behind the line": {fails + "panic: boom\n\t/src/a_test.go:9 +0x1\n", logged, finding.NoMatch},
	} {
		if got := target.MatchOutput(c.output, c.passing); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
	hang := &Target{Test: "TestA", Symptoms: []finding.Identity{{Kind: finding.AHang}}}
	if got := hang.Match(finding.Violation{Test: "TestEarlier", Property: Ends}); got != finding.NoMatch {
		t.Errorf("the hang of another test matches: %v", got)
	}
	other := finding.Violation{Test: "TestA/other", Site: "a_test.go:9", What: "it is gone", Assertion: true}
	if got := target.Match(other); got != finding.NoMatch {
		t.Errorf("another message of another row matches in simulation: %v", got)
	}
}
