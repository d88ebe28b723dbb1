//go:build fencepost_integration

package howto

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// mailer sends one mail and one metric, and retries neither.
func mailer(w *simtest.World) {
	sent := w.AtLeastOnce("every mail is sent", "/welcome")
	w.Serve("mail.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { sent.Did(nil, r.URL.Path) }))
	w.Serve("metrics.example", http.NotFoundHandler())
	w.Go("mailer", func(context.Context, *simtest.Process) error {
		for _, url := range []string{"http://mail.example/welcome", "http://metrics.example/mails"} {
			if response, err := http.Post(url, "", nil); err == nil {
				response.Body.Close()
			}
		}
		return nil
	})
}

func search(t *testing.T, options simtest.Options, build func(*simtest.World)) *simtest.Report {
	t.Helper()
	twins.NeedRuntime(t)
	options.Budget = time.Hour // independent of the machine's load
	report, err := simtest.Explore(options, build)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestAnAcceptedFindingDoesNotFailTheTest(t *testing.T) {
	twins.Fails(t, "every mail is sent", mailer)
	options := simtest.Options{Accept: []simtest.Finding{{
		Invariant: "every mail is sent",
		Subject:   "missing /welcome",
		Reason:    "the mail API has no idempotency key, so we do not retry",
	}}}
	report := search(t, options, mailer)
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
	if report.Accepted[0].Runs == 0 {
		t.Error("the search did not meet the finding")
	}
}

func TestExcludedFaultsAreNotTried(t *testing.T) {
	options := simtest.Options{Exclude: []simtest.Exclusion{
		{Peer: "mail.example"},
		{Process: "mailer", Kinds: []faults.Kind{faults.Freeze}},
		{Kinds: []faults.Kind{faults.SetClock}},
	}}
	report := search(t, options, mailer)
	if len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
	if report.Tried[faults.Freeze]+report.Tried[faults.SetClock] > 0 || report.Tried[faults.Crash] == 0 {
		t.Errorf("want crashes and no freezes, got %v", report.Tried)
	}
}
