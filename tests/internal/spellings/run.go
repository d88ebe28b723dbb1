package spellings

import (
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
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

// Run requires that the faulty form of each draw has its bug as the first finding, with the right
// class and line. The fixed form must have no important finding, and the finding's command must
// tell the two apart. The lines that the fixed form is advised to add must not hide the bug. It
// takes the likely runs of one draw for each bug. As a slow test it takes the whole tables of draws
// that cover all pairs.
func Run(t *testing.T, stores Stores, options simtest.Options) {
	t.Setenv("FENCEPOST_FRESH_REPLAY", "off")
	names := slices.Sorted(maps.Keys(stores))
	var draws []Draw
	switch {
	case *count > 0:
		draws = Sample(names, *seed, *count)
	case long.Asked():
		draws = AllPairs(names, *seed)
	default:
		draws = OneOfEachBug(names, *seed)
		options.Quick = true
	}
	found, spared, told := 0, 0, 0
	for _, d := range draws {
		store := stores[d.Store]
		var first block
		if t.Run(d.String()+",faulty", func(t *testing.T) { first = d.wantBug(t, store, options) }) {
			found++
		}
		var advised advice
		if t.Run(d.String()+",fixed", func(t *testing.T) { advised = d.wantNoBug(t, store, options) }) {
			spared++
		}
		if len(advised.ignored)+len(advised.caches) > 0 {
			t.Run(d.String()+",advised", func(t *testing.T) { d.wantBugDespite(t, store, options, advised) })
		}
		if first != "" && t.Run(d.String()+",command", func(t *testing.T) { d.wantFixSeen(t, store, options, first) }) {
			told++
		}
	}
	t.Logf("of %d draws, %d faulty forms have their bug first, %d fixed forms have no important finding, and %d commands see the fix",
		len(draws), found, spared, told)
}

func (d Draw) form(isFixed bool) application {
	a := application{Draw: d, bug: d.bug(), isFixed: isFixed}
	if a.bug.read != nil {
		a.caches = []string{Cache + ":*"}
	}
	return a
}

func (d Draw) wantBug(t *testing.T, store Store, options simtest.Options) block {
	faulty := d.form(false)
	want := faulty.bug
	if want.finding == raceOfUsers && d.Login == withCookie {
		want.finding = raceInOneSession
	}
	output := faulty.output(t, store, options)
	first := block(firstFinding.FindString(output))
	t.Log(first)
	if !want.finding.MatchString(string(first)) || !strings.HasPrefix(first.field("class"), want.class+":") {
		t.Fatalf("the first finding is not %q, of the class %s:\n%s", want.finding, want.class, output)
	}
	if !strings.Contains(first.code(), want.call) {
		t.Errorf("the finding lacks the line with %s:\n%s", want.call, first)
	}
	return first
}

func (d Draw) wantFixSeen(t *testing.T, store Store, options simtest.Options, first block) {
	first.setFlags(t)
	options.Quick = false
	if output := d.form(false).output(t, store, options); !strings.Contains(output, "still there: ") {
		t.Errorf("the command does not find the bug:\n%s", output)
	}
	if output := d.form(true).output(t, store, options); !strings.Contains(output, "gone: ") {
		t.Errorf("the command does not see the fix:\n%s", output)
	}
}

// wantBugDespite gives the faulty form only what the fixed form was advised.
func (d Draw) wantBugDespite(t *testing.T, store Store, options simtest.Options, advised advice) {
	faulty := d.form(false)
	faulty.advice = advised
	findings := faulty.explore(t, store, options).CrashTable.Findings
	if !slices.ContainsFunc(findings, func(f simtest.CrashFinding) bool { return f.Severity == faulty.bug.class }) {
		t.Errorf("the advice %q hides the bug:\n%s", advised, describe(findings))
	}
}

// advice has the names to ignore, and the keys to list as caches.
type advice struct{ ignored, caches []string }

var (
	toIgnore = regexp.MustCompile(`cannot be compared, so a bug in it would pass: (.*?)\. -v says`)
	toList   = regexp.MustCompile(`a stale cache would pass: "(.*?)"`)
)

func adviceOf(report *simtest.Report) (a advice) {
	reasons := strings.Join(report.Reasons, "\n")
	if names := toIgnore.FindStringSubmatch(reasons); names != nil {
		a.ignored = strings.Split(names[1], ", ")
	}
	if pattern := toList.FindStringSubmatch(reasons); pattern != nil {
		a.caches = pattern[1:]
	}
	return a
}

// wantNoBug returns the advice for a user who has listed nothing yet.
func (d Draw) wantNoBug(t *testing.T, store Store, options simtest.Options) advice {
	fixed := d.form(true)
	report := fixed.explore(t, store, options)
	advised := adviceOf(report)
	if fixed.caches != nil {
		fixed.caches = nil
		advised = adviceOf(fixed.explore(t, store, options))
	}
	findings := report.CrashTable.Findings
	if len(findings) > 0 && !findings[0].IsMinor {
		t.Errorf("it has an important finding:\n%s", describe(findings))
	}
	isTheBug := func(f simtest.CrashFinding) bool { return d.bug().finding.MatchString(f.Name) }
	if d.bug().isMinor && slices.ContainsFunc(findings, isTheBug) {
		t.Errorf("it has the finding of the faulty form:\n%s", describe(findings))
	}
	return advised
}

func (a application) explore(t *testing.T, store Store, options simtest.Options) *simtest.Report {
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
	return report
}

func describe(findings []simtest.CrashFinding) (text string) {
	for i, f := range findings {
		text += fmt.Sprintf("finding %d: %s%s", i+1, f.Story(), f.FullPlan)
	}
	return text
}
