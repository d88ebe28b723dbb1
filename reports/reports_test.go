package reports_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/reports/internal/sample"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	goleak.VerifyTestMain(m)
}

// The golden files pin the wording, and with it every scenario's default schedule.
func TestTimelineMatchesGolden(t *testing.T) {
	for _, scenario := range scenarios.All {
		t.Run(scenario.Name, func(t *testing.T) {
			var timeline bytes.Buffer
			if err := reports.Timeline(&timeline, sample.Run(t, scenario.Name).Journal); err != nil {
				t.Fatal(err)
			}
			golden.Compare(t, filepath.Join("testdata", scenario.Name+".txt"), timeline.String())
		})
	}
}

func TestSummaryReportsUntriggeredFaultsAndMissingExpectation(t *testing.T) {
	recorded, err := savedrun.Read(strings.NewReader("fencepost-replay 3\nworkload {}\nseed 1\n" +
		"fault write-conflict process=any point=handler.start position=before occurrence=1\n"))
	if err != nil {
		t.Fatal(err)
	}
	run, err := recorded.Again(scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := reports.Summarize(run).WriteText(&text); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"fault not triggered: write-conflict", "the workload is not a scenario"} {
		if !strings.Contains(text.String(), line) {
			t.Errorf("%q is missing in\n%s", line, text.String())
		}
	}
}

func TestTheSameRunGivesTheSamePage(t *testing.T) {
	pages := [2]bytes.Buffer{}
	for i := range pages {
		run := sample.Run(t, "two-groups")
		if err := reports.PageOf(run, scenarios.Bug{}, reports.Checked(run, scenarios.Bug{})).Write(&pages[i]); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(pages[0].Bytes(), pages[1].Bytes()) {
		t.Error("the pages differ")
	}
}

// simrun prints this text below the timeline.
func TestSummaryTextIsStable(t *testing.T) {
	summary := reports.Summary{
		Scenario: "a", Variant: "b", Hash: "cafe", Steps: 7, Compared: true,
		Unexpected: []string{"side effects: 2, expected 1"}, Unstruck: []string{"crash process=any"},
		Events: []scenarios.Outcome{{
			EventID: "E", Group: "billing", Starts: 2, Effects: 2, Keys: []string{"k"},
			Attempts: []string{"worker_lost", "success"}, Status: "success", Executions: 1,
		}},
		Properties: []reports.PropertyResult{
			{ID: "I1", Name: "no-loss", Holds: true, Notes: []string{"a crash excuses it"}},
			{ID: "I3", Name: "fencing", Violations: []string{"I3 fencing, at step 5 (1s): stale"}},
		},
		Reproduce: "go run ./cmd/simrun",
	}
	const want = `E  group billing: handler starts: 2, side effects: 2, idempotency keys: 1, ` +
		`attempts: 1 worker_lost, 2 success, delivery: success
E  executions under the guard: 1

  --    fault not triggered: crash process=any
  FAIL  side effects: 2, expected 1
  FAIL  I3 fencing, at step 5 (1s): stale
        the guarantee: Fencing: only the current holder of a lease can act under it.
  ok    I1   no-loss
  note  I1    a crash excuses it

journal   cafe (7 steps)
reproduce go run ./cmd/simrun
`
	var text strings.Builder
	if err := summary.WriteText(&text); err != nil || text.String() != want {
		t.Errorf("got\n%s\nwant\n%s", text.String(), want)
	}
}

// The page omits the point of no return, which takes further runs to find.
func TestUnreplayableRunHasPage(t *testing.T) {
	run, bug := sample.Mutant(t, "success-without-token")
	var page strings.Builder
	if err := reports.PageOfRecord(run, reports.Checked(run, bug)).Write(&page); err != nil {
		t.Fatal(err)
	}
	if text := page.String(); !strings.Contains(text, "I3 fencing is violated. The stale write came with") ||
		strings.Contains(text, "From here on") {
		t.Errorf("%.3000s", text)
	}
}

// A worker's lease expires while its handler is running.
func TestLanesShowHandlerThatOutlivesItsLease(t *testing.T) {
	run := sample.Run(t, "heartbeat-stall")
	var page bytes.Buffer
	if err := reports.PageOf(run, scenarios.Bug{}, reports.Checked(run, scenarios.Bug{})).Write(&page); err != nil {
		t.Fatal(err)
	}
	bars := regexp.MustCompile(`<a class="(\w+) ?([\w ]*)" href="#step=(\d+)" style="left:([\d.]+)%;width:([\d.]+)%`).
		FindAllStringSubmatch(page.String(), -1)
	end := map[string]float64{} // of the first of each kind
	counts := map[string]int{}
	for _, bar := range bars {
		left, leftErr := strconv.ParseFloat(bar[4], 64)
		width, widthErr := strconv.ParseFloat(bar[5], 64)
		if err := errors.Join(leftErr, widthErr); err != nil || left+width > 100 {
			t.Errorf("%q: %v", bar, err)
		}
		kind := strings.TrimSpace(bar[1] + " " + bar[2])
		if counts[kind]++; counts[kind] == 1 {
			end[kind] = left + width
		}
	}
	if counts["lease expired"] != 1 || counts["lease success"] != 1 || counts["stale"] != 1 || counts["effect"] != 2 ||
		counts["fault"] != 3 || counts["beat"] != 3 {
		t.Errorf("%v", counts)
	}
	if end["stale"] <= end["lease expired"] || math.Abs(end["stale"]-end["handler success"]) > 0.01 {
		t.Errorf("the handler ends at %v, its lease at %v, and it is without one until %v", end["handler success"],
			end["lease expired"], end["stale"])
	}
}

func TestPagesAreSmall(t *testing.T) {
	for i := range scenarios.All {
		run := sample.Run(t, scenarios.All[i].Name)
		var page bytes.Buffer
		err := reports.PageOf(run, scenarios.Bug{}, reports.Checked(run, scenarios.Bug{})).Write(&page)
		if err != nil || page.Len() > 300_000 {
			t.Errorf("%s: %d bytes, %v", scenarios.All[i].Name, page.Len(), err)
		}
	}
}

func TestChangesQuotesTheWholeTimeline(t *testing.T) {
	j := sample.Run(t, "visibility-gap").Journal // it has two events
	var whole strings.Builder
	if err := reports.Timeline(&whole, j); err != nil {
		t.Fatal(err)
	}
	var parts strings.Builder
	for from := -1; from < j.Events[len(j.Events)-1].Step; from += 10 {
		var part strings.Builder
		if err := reports.Changes(&part, j, from, from+10); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(part.String()) {
			if strings.Contains(line, " s  ") {
				parts.WriteString(line)
			}
		}
	}
	if parts.String() != whole.String() {
		t.Errorf("got\n%s\nwant\n%s", &parts, &whole)
	}
}

func TestMarkdownOmitsAnUnknownNumberOfRuns(t *testing.T) {
	dir := t.TempDir()
	if err := reports.WriteFiles(dir, []reports.Result{{Kind: "go test", Name: "pay"}}); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(dir, "summary.md"))
	if err != nil || !strings.Contains(string(text), "| go test pay |  |") {
		t.Errorf("%v\n%s", err, text)
	}
}

func TestReleasedRunsOpenFromTheirJournals(t *testing.T) {
	for name, want := range map[string]string{
		"crash-after-side-effect": "records E1, attempt 1: worker_lost",
		"idem-stale-owner-fenced": "redis.claim: takeover",
		"pg-failover-forgets":     `side effect "row" is`,
		"failover-rollback":       "member 2 is elected primary",
		"dropped-notification":    "notification about E1: drop-notifications",
	} {
		for _, file := range []string{"d7c17bf/runs/" + name + ".txt.gz", "8c02526/runs/" + name + ".txt.gz"} {
			t.Run(file, func(t *testing.T) {
				packed, _ := os.ReadFile("../tests/stored/testdata/" + file)
				in, err := gzip.NewReader(bytes.NewReader(packed))
				if err != nil {
					t.Fatal(err)
				}
				saved, err := savedrun.Read(in)
				if err != nil {
					t.Fatal(err)
				}
				run, err := saved.Stored()
				if err != nil {
					t.Fatal(err)
				}
				var page, timeline strings.Builder
				err = errors.Join(
					reports.PageOf(run, scenarios.Bug{}, reports.Checked(run, scenarios.Bug{})).Write(&page),
					reports.Timeline(&timeline, run.Journal), reports.Moment(io.Discard, run.Journal, 300))
				if err != nil || !strings.Contains(timeline.String(), want) || !strings.Contains(page.String(), saved.Hash) {
					t.Errorf("%v; want %q in\n%s", err, want, &timeline)
				}
				if found := properties.Violations(run.Journal); len(found) > 0 {
					t.Errorf("the run passed when it was saved, and now: %v", found)
				}
			})
		}
	}
}
