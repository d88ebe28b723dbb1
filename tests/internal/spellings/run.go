package spellings

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

var (
	seed  = flag.Int("spellings.seed", 1, "the seed of the draws")
	count = flag.Int("spellings.draws", 0, "run the whole tables of so many draws, and print the rates")
)

// Stores has each by its name.
type Stores map[string]Store

// Run requires that the faulty form of each draw has its bug as the first finding, and that the
// fixed form has no important finding. It takes the likely runs of one draw for each bug. In a long
// step it takes the whole tables of draws that cover all pairs.
func Run(t *testing.T, stores Stores, longStep string, options simtest.Options) {
	t.Setenv("FENCEPOST_EDITION", "latest")
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	names := slices.Sorted(maps.Keys(stores))
	var draws []Draw
	switch {
	case *count > 0:
		draws = Sample(names, *seed, *count)
	case long.Asked(longStep):
		draws = AllPairs(names, *seed)
	default:
		draws = OneOfEachBug(names, *seed)
		options.Quick = true
	}
	found, spared := 0, 0
	for _, d := range draws {
		if t.Run(d.String()+",faulty", func(t *testing.T) { d.wantBug(t, stores[d.Store], options) }) {
			found++
		}
		if t.Run(d.String()+",fixed", func(t *testing.T) { d.wantNoBug(t, stores[d.Store], options) }) {
			spared++
		}
	}
	t.Logf("of %d draws, %d faulty forms have their bug first, and %d fixed forms have no important finding", len(draws), found, spared)
}

func (d Draw) form(isFixed bool) application {
	i := slices.IndexFunc(bugs, func(b bug) bool { return b.name == d.Bug })
	return application{Draw: d, bug: bugs[i], isFixed: isFixed}
}

func (d Draw) wantBug(t *testing.T, store Store, options simtest.Options) {
	faulty := d.form(false)
	findings := faulty.findings(t, store, options)
	if len(findings) == 0 || findings[0].Severity != faulty.bug.class || !faulty.bug.finding.MatchString(findings[0].Name) {
		t.Errorf("the first finding is not %q, of the class %s:\n%s", faulty.bug.finding, faulty.bug.class, describe(findings))
	}
}

func (d Draw) wantNoBug(t *testing.T, store Store, options simtest.Options) {
	findings := d.form(true).findings(t, store, options)
	if len(findings) > 0 && !findings[0].IsMinor {
		t.Errorf("it has an important finding:\n%s", describe(findings))
	}
}

func (a application) findings(t *testing.T, store Store, options simtest.Options) []simtest.CrashFinding {
	report, err := servicetest.Explore(options, func(w *simtest.World) servicetest.Service { return a.service(w, store) })
	if err != nil {
		t.Fatal(err)
	}
	findings := report.CrashTable.Findings
	if len(findings) == 0 && len(report.Failures) > 0 {
		t.Fatal(simtest.Describe(&report.Failures[0]))
	}
	t.Logf("%d findings in %d runs", len(findings), report.Runs)
	for _, f := range findings {
		t.Logf("%s (%s): %q", f.Name, f.Severity, f.Harms)
	}
	return findings
}

func describe(findings []simtest.CrashFinding) (text string) {
	for i, f := range findings {
		text += fmt.Sprintf("finding %d: %s%s", i+1, f.Story(), f.FullPlan)
	}
	return text
}
