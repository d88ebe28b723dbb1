package chaos

import (
	"io"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/reports"
)

func violated(page string) *Report {
	check := reports.Check{Violations: []reports.Violation{{What: "lost", Page: page}}}
	return &Report{Result: reports.Result{Checks: []reports.Check{check}}}
}

func TestPagesOfSeveralRunsDoNotCollide(t *testing.T) {
	for file, link := range map[string]string{"round-1.html": "round-1.html", "index.html": ""} {
		r := violated(link)
		r.Pages = []Page{{file: file}}
		r.PrefixPages("chaos-2-")
		link = r.Result.Checks[0].Violations[0].Page
		if want := "chaos-2-" + file; r.Pages[0].file != want || link != want {
			t.Errorf("want %s; got %+v, and a link to %q", want, r.Pages, link)
		}
	}
}

func TestARunThatTestedNothingIsInconclusive(t *testing.T) {
	for want, run := range map[string]randomRun{
		"IT HOLDS":               {Report: &Report{}, events: 1, hitWorker: true},
		"INCONCLUSIVE: no fault": {Report: &Report{}, events: 1},
		"INCONCLUSIVE: no event": {Report: &Report{}, hitWorker: true},
		"IT DOES NOT HOLD":       {Report: violated("")},
	} {
		run.out = io.Discard
		run.finish()
		var out strings.Builder
		err := run.conclude(&out)
		if err != nil || !strings.HasPrefix(out.String(), want) || run.Holds() != (want == "IT HOLDS") {
			t.Errorf("want %s; got %v, %v: %s", want, run.Holds(), err, &out)
		}
	}
}
