package reports

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// overview is the page of many results.
type overview struct {
	Status            Status
	Verdict, Headline string
	Unchecked         string // the invariants that had nothing to judge
	Runs              int
	Causes            []Cause
	Margins           []marginRow
	Groups            []violationGroup
	Results, Notes    []Result
	Kinds             []kindOfResults
	Skipped           []Result
	Unfinished        []unfinished

	// Table is the engine's crash table, if each row has a page that is named after its scenario.
	Table *CrashTable
	// RealTables has the crash tables of real processes.
	RealTables []realTable

	Rows        []matrixRow
	Recovery    []bucket
	Slowest     string
	SlowestPage string
	Branches    []coverageRow
	Struck      []coverageRow
}

// realTable is a crash table of real processes.
type realTable struct {
	TestTable
	// Links has the address of each row's timeline, by its window.
	Links map[string]string
	// Timelines are those that have no page.
	Timelines []inlineRun
}

// Parts splits the name of a column, such as a URL, where its heading may wrap.
func (realTable) Parts(column string) []string { return columnPart.FindAllString(column, -1) }

var columnPart = regexp.MustCompile(`[^./]*[./]|[^./]+`)

// inlineRun is a run that the overview itself shows.
type inlineRun struct {
	RowRun
	ID string
}

func (o *overview) addRealTables(tables []TestTable) {
	for _, table := range tables {
		shown := realTable{TestTable: table, Links: map[string]string{}}
		for i, run := range table.Runs {
			shown.Links[run.Window] = run.Page
			if run.Page == "" {
				id := fmt.Sprintf("run-%d-%d", len(o.RealTables)+1, i+1)
				shown.Links[run.Window] = "#" + id
				shown.Timelines = append(shown.Timelines, inlineRun{run, id})
			}
		}
		o.RealTables = append(o.RealTables, shown)
	}
}

// ListsRuns reports whether the results are saved runs, whose list is the way to their pages.
func (o *overview) ListsRuns() bool { return len(o.Kinds) == 1 && o.Kinds[0].Kind == "run" }

// kindOfResults summarizes the results of one kind.
type kindOfResults struct {
	Kind         string
	Status       Status // the worst
	Holding, All int
}

// Tall reports whether the matrix is tall enough for other sections to fit beside it.
func (o *overview) Tall() bool { return len(o.Rows) > 15 }

func (o *overview) count(r *Result) {
	if r.IsAbsent {
		return
	}
	i := slices.IndexFunc(o.Kinds, func(k kindOfResults) bool { return k.Kind == r.Kind })
	if i < 0 {
		i = len(o.Kinds)
		o.Kinds = append(o.Kinds, kindOfResults{Kind: r.Kind, Status: Holds})
	}
	kind, status := &o.Kinds[i], r.Look()
	kind.All++
	switch {
	case status == Holds:
		kind.Holding++
	case status == Violated || kind.Status == Holds:
		kind.Status = status
	}
	if status == Skipped {
		o.Skipped = append(o.Skipped, *r)
	}
}

// violationGroup holds the violations of one check, with the simplest plan among them.
type violationGroup struct {
	Title, Statement string
	First            string // the first title, if the run violated several checks
	Times            int
	Violation        Violation
	Name             string // of the result
	// SharesPage says that the example's page is about several checks, and may lead with another.
	SharesPage bool
}

func overviewOf(all report) *overview {
	results := all.Results
	o := &overview{Results: results, Notes: all.Notes, Status: Holds, Causes: toldCauses(results), Margins: marginsOf(results)}
	counts := map[Status]int{}
	failed, absent, known := 0, 0, 0
	violated := map[string]bool{} // the checks
	for i := range results {
		switch r := &results[i]; {
		case r.IsAbsent:
			absent++
		case r.IsExcused:
			known++
		default:
			counts[r.Status()]++
		}
		o.count(&results[i])
		if results[i].IsRow {
			o.addRealTables(results[i].CrashTables)
		}
		o.Runs, failed = o.Runs+results[i].Runs, failed+results[i].Failed
		for _, check := range results[i].Checks {
			unlisted := check.Unlisted
			for _, v := range check.Violations {
				if !v.isToldByCause() {
					o.add(check, v, &results[i]).Times += unlisted
					unlisted = 0
					violated[check.Label()] = true
				}
			}
		}
	}
	failures := len(violated)
	o.mergeByRun()
	o.Verdict, o.Headline = "Everything holds", describeSuccess(results)
	o.Unfinished = unfinishedOf(results)
	switch verdict := VerdictOf(results); {
	case verdict.Outcome == CouldNotRun:
		o.Status = Violated
		o.Verdict = "Failed: it could not run"
		o.Headline = o.Unfinished[0].headline()
	case verdict.Outcome == Failed && counts[Violated] == 0:
		o.Status = Violated
		o.Verdict = "Failed: it is inconclusive"
		o.Headline = o.Unfinished[0].headline()
	case len(o.Causes) > 0 && o.Causes[0].Fails:
		o.Status = Violated
		o.Verdict = fmt.Sprintf("%d of %d violated", counts[Violated], len(results))
		o.Headline = fmt.Sprintf("%s. The first is %s", page.Plural(len(o.Causes), "cause"), o.Causes[0].Title)
	case counts[Violated] > 0:
		o.Status, o.Verdict = Violated, page.Plural(failures, "check")+" violated"
		o.Headline = o.Verdict
		if len(o.Groups) > 0 { // a caller may pass results without their causes
			o.Headline = o.Groups[0].headline()
		}
	case counts[Skipped] > 0:
		o.Status, o.Verdict = Skipped, fmt.Sprintf("%d skipped", counts[Skipped])
		o.Headline = fmt.Sprintf("%d of %d were not checked; nothing else was violated.", counts[Skipped], len(results)-absent)
	case known > 0:
		o.Status, o.Verdict = Skipped, "It holds, apart from its known failures"
		o.Headline = fmt.Sprintf("A known failure is in %s; nothing else was violated.", page.Plural(known, "row"))
	}
	if o.Status != Violated || len(o.RealTables) > 0 {
		o.Unchecked = Unchecked(results...)
	}
	return o
}

// nameMutant says whether the runs have killed the mutant that was planted in them. With a
// survivor, it is no good news that nothing was violated.
func (o *overview) nameMutant(name string) {
	if slices.ContainsFunc(o.Results, func(r Result) bool { return r.Failed > 0 }) {
		o.Verdict = "The mutant " + name + " is killed: " + o.Verdict
		return
	}
	if len(o.Unfinished) > 0 {
		return
	}
	o.Verdict = "The mutant " + name + " has survived"
	o.Headline = o.Verdict + ". " + o.Headline
	if o.Status == Holds {
		o.Status = Skipped
	}
}

// describeSuccess is the headline of results that all hold. That of a mutant holds because an
// invariant was violated, so its runs are told apart.
func describeSuccess(results []Result) string {
	mutants, runs := 0, 0
	for i := range results {
		if results[i].Kind == "mutant" {
			mutants++
		} else {
			runs += results[i].Runs
		}
	}
	killed := ""
	if mutants > 0 {
		killed = fmt.Sprintf("%d of %s killed.", mutants, page.Plural(mutants, "mutant"))
	}
	if mutants > 0 && mutants == len(results) {
		return killed
	}
	what := page.Plural(len(results)-mutants, "result")
	if runs > 0 {
		what = page.Plural(runs, "run")
	}
	return strings.TrimSpace(what + ", and nothing was violated. " + killed)
}

// withoutLocation returns the violation's message without its file:line prefix.
func withoutLocation(v *Violation) string {
	if len(v.Lines) == 0 {
		return v.What
	}
	return strings.TrimPrefix(v.What, fmt.Sprintf("%s:%d: ", path.Base(v.Lines[0].File), v.Lines[0].Line))
}

// shorten truncates the IDs in a text.
func shorten(text string) string { return (&names{}).Abbreviate(text) }

// add merges a violation into the group of its check. A test has a group for each invariant.
// Its example is one whose page leads with that check, if there is one, and has the shortest plan.
func (o *overview) add(check Check, v Violation, of *Result) *violationGroup {
	sharesPage := slices.ContainsFunc(of.Checks, func(other Check) bool {
		return other.Title() != check.Title() && len(other.Violations) > 0 && (v.Page == "" || other.Violations[0].Page == v.Page)
	})
	v.Page = cmp.Or(v.Page, of.Page)
	sharesPage = sharesPage && v.Page != ""
	isOwn := func(g violationGroup) bool { return g.Title == check.Label() && g.Violation.Invariant == v.Invariant }
	i := slices.IndexFunc(o.Groups, isOwn)
	if i < 0 {
		i = len(o.Groups)
		o.Groups = append(o.Groups, violationGroup{
			Title: check.Label(), First: check.Label(), Statement: check.Statement, Violation: v, Name: of.Name, SharesPage: sharesPage,
		})
	}
	group := &o.Groups[i]
	group.Times++
	if (group.SharesPage && !sharesPage) || (group.SharesPage == sharesPage && len(v.Plan) < len(group.Violation.Plan)) {
		group.Violation = v
		group.Name = of.Name
		group.SharesPage = sharesPage
	}
	return group
}

// headline describes the group's example.
func (g violationGroup) headline() string {
	if g.Violation.Harm != "" {
		return page.SentenceOf(g.Violation.Harm)
	}
	return g.First + ": " + page.SentenceOf(shorten(withoutLocation(&g.Violation)))
}

// Cause is the title of the cause of the group's example, or "".
func (g violationGroup) Cause() string { return g.Violation.causeTitle }

// Location is the line of the group's example to look at first, or nil.
func (g violationGroup) Location() *Location { return g.Violation.location(foldersToRoot()) }

// mergeByRun merges the groups whose example is the same run.
func (o *overview) mergeByRun() {
	var groups []violationGroup
	for _, g := range o.Groups {
		same := slices.IndexFunc(groups, func(known violationGroup) bool {
			return g.Violation.Story != "" && known.Violation.Story == g.Violation.Story
		})
		if same < 0 {
			groups = append(groups, g)
			continue
		}
		if groups[same].SharesPage && !g.SharesPage { // the page leads with this one
			groups[same], g = g, groups[same]
		}
		groups[same].Title += ", " + g.Title
		groups[same].Times += g.Times
	}
	o.Groups = groups
}

func (o *overview) write(out io.Writer) error {
	return template.Must(page.Templates().New("sweep.html").Funcs(template.FuncMap{"firstLine": firstLine}).Parse(sweepTemplate)).Execute(out, o)
}

//go:embed sweep.html
var sweepTemplate string

// writeOverview writes a page about all results.
func writeOverview(out io.Writer, all report) error { return overviewOf(all).write(out) }
