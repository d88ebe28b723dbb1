package wild

import (
	"cmp"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/connect"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func TestMain(m *testing.M) {
	logging.Disable()
	slog.SetDefault(quiet)
	connect.Main(m)
}

// hunt is a guarantee of a library, and a world that tests it.
type hunt struct {
	module, part string
	promise      string
	source       string // where the library gives the guarantee
	breaks       string // empty if nothing was found
	known        string // what the library's issue tracker says

	build func(*simtest.World)
	// A world with PostgreSQL has these instead.
	schema  *simpostgres.Options
	buildOn func(*simtest.World, *simpostgres.Database)
}

var hunts = slices.Concat(
	migrateHunts, daprHunts, seaweedHunts, langchainHunts,
	riverHunts, gueHunts, watermillHunts, redsyncHunts, guardHunts,
)

var (
	update = flag.Bool("update", false, "rewrite the rows of the tests that run")
	budget = flag.Duration("budget", time.Minute, "bound the search for each row")
)

const record = "README.md"

// TestTheRecordIsTrue requires that what the record calls broken breaks, and nothing else.
func TestTheRecordIsTrue(t *testing.T) {
	for _, h := range hunts {
		t.Run(h.part, func(t *testing.T) { h.checkRow(t, h.search(t)) })
	}
}

// search returns the result as the record shows it.
func (h hunt) search(t *testing.T) string {
	options := simtest.Options{Budget: *budget}
	if h.schema != nil {
		options.Limit = 5 * time.Minute // a stuck queue would poll for hours
		server := twins.Postgres(t, *h.schema)
		h.build = func(w *simtest.World) { h.buildOn(w, server.In(w)) }
	}
	report, err := simtest.Explore(options, h.build)
	if err != nil {
		t.Fatal(err)
	}
	if t.Log(report.Runs, "runs:", report.Stages); report.Warning != "" {
		t.Error(report.Warning)
	}
	if found := len(report.Failures) > 0; found != (h.breaks != "") {
		t.Errorf("found: %t; the record says: %q", found, h.breaks)
	}
	switch {
	case len(report.Failures) > 0:
		smallest := report.Failures[0].Shrink()
		description := simtest.Describe(smallest)
		if t.Log(description); strings.Contains(description, "does not repeat") {
			t.Error("the failure does not replay")
		}
		if h.schema != nil {
			replaysExactly(t, smallest)
		}
		return fmt.Sprintf("%s `%s`", h.breaks, planOf(smallest))
	case report.Cut != "":
		return fmt.Sprintf("Nothing found in %d plans, when the time budget ended the search.", report.Runs)
	}
	return fmt.Sprintf("Nothing found in %d plans.", report.Runs)
}

// replaysExactly checks that a real server gives the same journal every time.
func replaysExactly(t *testing.T, failure *explore.Failure) {
	hash := failure.Outcome.Journal.Hash()
	err := explore.Each(100, func(i int) error {
		again, err := failure.Subject.Run(failure.Outcome.Plan, failure.Outcome.Seed, nil)
		if err == nil && again.Journal.Hash() != hash {
			err = fmt.Errorf("replay %d differs", i)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func planOf(failure *explore.Failure) string {
	var lines []string
	for _, fault := range failure.Outcome.Plan.Faults {
		lines = append(lines, fault.String())
	}
	return cmp.Or(strings.Join(lines, "; "), "no fault")
}

func moduleField(module, field string) string {
	return strings.TrimSpace(string(must(exec.Command("go", "list", "-m", "-f", "{{."+field+"}}", module).Output())))
}

// checkRow compares all but plans and their number, which change with the search.
func (h hunt) checkRow(t *testing.T, result string) {
	library := strings.TrimPrefix(h.module, "github.com/")
	if h.module != fencepost {
		library += " " + moduleField(h.module, "Version")
	}
	head := fmt.Sprintf("| %s | %s | [%s](%s) | ", library, h.part, h.promise, h.source)
	content := string(must(os.ReadFile(record)))
	if !*update || t.Failed() {
		if !strings.Contains(content, head+cmp.Or(h.breaks, "Nothing found")) {
			t.Errorf("%s lacks this row: write it with -update", record)
		}
		return
	}
	lines, row := strings.SplitAfter(content, "\n"), head+result+" | "+cmp.Or(h.known, "–")+" |\n"
	if i := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, " | "+h.part+" | ") }); i >= 0 {
		lines[i] = row
	} else {
		lines = append(lines, row)
	}
	must(0, os.WriteFile(record, []byte(strings.Join(lines, "")), 0o600))
}
