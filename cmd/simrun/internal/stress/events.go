package stress

// The results as the events of go test -json.

import (
	"cmp"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/testjson"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// Event is a line of go test -json. The event that ends a test also has its result.
type Event struct {
	testjson.Event
	Stress *Result         `json:",omitempty"`
	Real   *confirm.Result `json:",omitempty"`
	// Comparisons has the verdicts of --against. Only the event that ends the last package has it.
	Comparisons []Comparison `json:",omitempty"`
}

// Result is the result of a test in an Event. The fields from Margin to Kept describe its first
// failure, or else its smallest margin. Findings has all of them. For a test that fails, Runs
// counts those up to that failure.
type Result struct {
	Class core.Class
	Extent
	Margin time.Duration `json:",omitempty"`
	// Reason is one line, and Story has the whole message, the switches and the timeline.
	Reason, Story string            `json:",omitempty"`
	Cause         finding.Cause     `json:",omitzero"`
	Race          finding.Story     `json:",omitzero"`
	Violation     finding.Violation `json:",omitzero"`
	Seed          uint64            `json:",omitempty"`
	Plan          string            `json:",omitempty"`
	Reproduce     string            `json:",omitempty"`
	// Page and Kept are files. The page is written when the search is over.
	Page, Kept string `json:",omitempty"`

	Findings []core.Finding `json:",omitempty"`
	// Incomplete says what the runs have left out. Accepted lists the known findings of the test.
	// Obsolete lists the kept plans that do not reach their switches or faults.
	Incomplete, Accepted, Obsolete []string `json:",omitempty"`
	Parallel                       bool     `json:",omitempty"`
	Subtests                       []string `json:",omitempty"`
	// Error says why the package does not build.
	Error string `json:",omitempty"`
}

// Events prints the events of go test -json. What is not simulated is a skip.
//
// A test ends with its first failure, so that a reader of the events sees that at once. If further
// lines fail later, the test runs and fails a second time, as it could under go test -count.
type Events struct {
	Status
	Results io.Writer
	// Report is the folder in which the pages are going to be.
	Report string

	err      error
	started  map[*Package]time.Time
	running  map[*Test]bool
	reported map[*Test]reported
	// pending has output that belongs to no test, until a package has started.
	pending string
	current *Package
}

// reported counts what a test had when it last ended.
type reported struct{ findings, notes int }

func (p *Events) write(e Event) {
	e.Time = time.Now().Format(time.RFC3339Nano)
	p.clear()
	p.err = cmp.Or(p.err, json.NewEncoder(p.Results).Encode(e))
}

func (p *Events) output(pkg *Package, test, text string) {
	for line := range strings.Lines(inert.Text(text)) {
		p.write(Event{Event: testjson.Event{Action: "output", Package: pkg.ImportPath, Test: test, Output: line}})
	}
}

func (p *Events) start(pkg *Package) {
	if p.started == nil {
		p.started = map[*Package]time.Time{}
		p.running = map[*Test]bool{}
		p.reported = map[*Test]reported{}
	}
	if _, ok := p.started[pkg]; ok {
		return
	}
	p.started[pkg] = time.Now()
	p.current = pkg
	p.write(Event{Event: testjson.Event{Action: "start", Package: pkg.ImportPath}})
	p.output(pkg, "", p.pending)
	p.pending = ""
}

// run begins a test, after its parent.
func (p *Events) run(t *Test) {
	p.start(t.Package)
	if parent := t.parent(); parent != nil {
		p.run(parent)
	}
	if p.running[t] {
		return
	}
	p.running[t] = true
	p.write(Event{Event: testjson.Event{Action: "run", Package: t.Package.ImportPath, Test: t.Name}})
	p.output(t.Package, t.Name, "=== RUN   "+t.Name+"\n")
}

// parent returns the test that a subtest is searched in place of, or nil.
func (t *Test) parent() *Test {
	if !strings.Contains(t.Name, "/") {
		return nil
	}
	i := slices.IndexFunc(t.Package.Tests, func(other *Test) bool { return slices.Contains(other.Subtests, t.Name) })
	if i < 0 {
		return nil
	}
	return t.Package.Tests[i]
}

// end ends a test that is running.
func (p *Events) end(t *Test) {
	e := Event{Event: testjson.Event{Action: "pass", Package: t.Package.ImportPath, Test: t.Name, Elapsed: t.Took.Seconds()}}
	failingSubtest := slices.ContainsFunc(t.Package.Tests, func(other *Test) bool {
		return slices.Contains(t.Subtests, other.Name) && other.Fails()
	})
	switch class := t.Class(); {
	case t.Fails(), failingSubtest:
		e.Action = "fail"
	case class != core.Passes && class != core.Timing && !t.isReplaced():
		e.Action = "skip"
	}
	if !t.isReplaced() {
		e.Stress = p.resultOf(t)
	}
	if f := t.first(); f != nil {
		e.Real = f.Real
	}
	p.write(e)
	p.running[t] = false
	p.reported[t] = reported{findings: len(t.Findings), notes: len(t.Notes)}
}

// endIfFirst ends a test at its first failure. The parent of subtests has to wait for those.
func (p *Events) endIfFirst(t *Test) {
	if _, hasEnded := p.reported[t]; !hasEnded && p.running[t] && len(t.Subtests) == 0 {
		p.output(t.Package, t.Name, t.closingText(true))
		p.end(t)
	}
}

// Announce implements Listener. Tools such as gotestsum take each line on standard error for an
// error, so only a terminal gets the text there.
func (p *Events) Announce(text string) {
	if p.Live {
		p.Status.Announce(text)
	}
	p.Tell(text + "\n")
}

// Progress implements Listener.
func (p *Events) Progress(progress Progress) {
	if p.Live {
		p.Status.Progress(progress)
	}
}

// Tell implements Listener.
func (p *Events) Tell(text string) {
	if p.current == nil {
		p.pending += text
		return
	}
	p.output(p.current, "", text)
}

// Broken implements Listener.
func (p *Events) Broken(pkg *Package) {
	p.start(pkg)
	p.write(Event{Event: testjson.Event{Action: "run", Package: pkg.ImportPath, Test: buildName}})
	p.output(pkg, buildName, pkg.brokenText())
	p.write(Event{Event: testjson.Event{Action: "fail", Package: pkg.ImportPath, Test: buildName}, Stress: &Result{Error: pkg.BuildError}})
}

// Found implements Listener.
func (p *Events) Found(t *Test, findings []*Finding) {
	p.run(t)
	awaitsRealRuns := false
	for _, f := range findings {
		p.output(t.Package, t.Name, f.text())
		awaitsRealRuns = awaitsRealRuns || f.Group.Confirmation() == nil
	}
	if !awaitsRealRuns {
		p.endIfFirst(t)
	}
}

// Confirmed implements Listener.
func (p *Events) Confirmed(f *Finding) {
	if !f.Fails() {
		return // a margin is printed when its test ends
	}
	if p.running[f.Test] {
		p.output(f.Test.Package, f.Test.Name, indented(f.realLines()))
	} else {
		p.output(f.Test.Package, "", f.confirmationText())
	}
	for _, other := range f.Group.Findings {
		p.endIfFirst(other.Test)
	}
}

// Finished implements Listener.
func (p *Events) Finished(t *Test) {
	if len(t.Subtests) > 0 {
		return // End does that, after the subtests
	}
	p.finish(t)
}

func (p *Events) finish(t *Test) {
	text := t.timingText() + t.closingText(true)
	if known, hasEnded := p.reported[t]; hasEnded && !p.running[t] && known.findings == len(t.Findings) {
		if known.notes < len(t.Notes) {
			p.output(t.Package, "", t.closingText(true))
		}
		return
	}
	p.run(t)
	if !t.isReplaced() {
		p.output(t.Package, t.Name, text)
	}
	p.end(t)
}

// End implements Printer.
func (p *Events) End(o *Outcome) error {
	if len(o.Packages) == 0 {
		p.output(&Package{}, "", p.pending+o.Summary())
	}
	for i, pkg := range o.Packages {
		p.start(pkg)
		for _, t := range pkg.Tests {
			if len(t.Subtests) > 0 {
				p.finish(t)
			}
		}
		e := Event{Event: testjson.Event{Action: "pass", Package: pkg.ImportPath, Elapsed: time.Since(p.started[pkg]).Seconds()}}
		if i == len(o.Packages)-1 {
			p.output(pkg, "", o.Summary())
			e.Comparisons = o.Comparisons
		}
		failsForReal := o.Answer != nil && o.Answer.Stock.Failed()
		if pkg.BuildError != "" || o.Interrupted || o.Undecided != "" || failsForReal || slices.ContainsFunc(pkg.Tests, (*Test).Fails) {
			e.Action = "fail"
		}
		p.write(e)
	}
	if p.Live {
		p.Status.Announce(strings.TrimSpace(o.Summary()))
	}
	return p.err
}

func (p *Events) resultOf(t *Test) *Result {
	r := &Result{Class: t.Class(), Extent: t.Extent, Reason: inert.Text(t.Reason), Parallel: t.Parallel, Subtests: t.Subtests}
	for _, note := range t.Notes {
		switch note.Kind {
		case core.Obsolete:
			r.Obsolete = append(r.Obsolete, note.String())
		case core.AcceptedMet, core.AcceptedNotMet:
			r.Accepted = append(r.Accepted, note.String())
		case core.Incomplete:
			r.Incomplete = append(r.Incomplete, note.Subject)
		}
	}
	for _, f := range t.Findings {
		brief := f.Finding
		brief.Page = ""
		r.Findings = append(r.Findings, brief)
	}
	f := t.first()
	if f == nil {
		return r
	}
	if f.Class == core.Fails && f.Run > 0 {
		r.Runs = f.Run
	}
	if f != t.Doubtful {
		r.Reason = inert.Text(f.Reason())
	}
	r.Story = inert.Text(f.Reason() + "\n" + f.Text)
	r.Margin, r.Cause, r.Race, r.Violation = f.Margin, f.Cause, f.Story, f.Violation
	r.Seed, r.Plan, r.Reproduce, r.Kept = f.Seed, f.Plan, f.Reproduce, f.Kept
	if f.Page != "" && p.Report != "" {
		r.Page = pagePath(p.Report, f)
	}
	return r
}
