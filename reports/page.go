package reports

import (
	"cmp"
	"embed"
	"encoding/json"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Page is the report of one run, as a self-contained HTML file. The same run gives the same bytes.
type Page struct {
	Result Result
	// Failure is the violation that the page is about; nil if the run holds.
	Failure *explore.Failure
	Run     *scenarios.Run
	Subject explore.Subject // reproduces the run; nil if that is impossible
	// Sentence describes an event, or returns "" to omit it. Default: as Timeline.
	Sentence func(*journal.Event) string
	// Evidence holds the journal indexes of events that the failure's story must include.
	Evidence []int
}

// PageOf returns the page of a run and its result from Checked. bug is the mutant planted in it.
func PageOf(run *scenarios.Run, bug scenarios.Bug, result Result) *Page {
	p := &Page{Result: result, Run: run, Subject: rerun(run, bug)}
	if outcome := explore.Judge(run); len(outcome.Violations) > 0 {
		p.Failure = &explore.Failure{Subject: p.Subject, Outcome: outcome, Violation: outcome.Violations[0]}
	}
	return p
}

// rerun returns the subject that repeats the run; nil for a stored journal, which this build would
// attribute to the wrong source lines.
func rerun(run *scenarios.Run, bug scenarios.Bug) explore.Subject {
	if run.StoredHash != "" {
		return nil
	}
	return explore.Load{Workload: run.Workload, Bug: bug}
}

// PageOfFailure is the page of a run that a search has found.
func PageOfFailure(name string, found Found) *Page {
	j, result := found.Outcome.Journal, Result{Name: name, Runs: 1, Failed: 1, Reproduce: found.Reproduce}
	if slices.ContainsFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.EngineOpened }) {
		for _, verdict := range properties.Check(j) {
			check := checkOf(verdict.Property)
			check.Exercise = new(verdict.Exercise())
			result.Checks = append(result.Checks, check)
		}
	}
	for _, v := range found.Outcome.Violations {
		id, rest, _ := strings.Cut(v.Property, " ")
		at := slices.IndexFunc(result.Checks, func(c Check) bool { return c.ID == id && c.Name == rest })
		if at < 0 {
			at = slices.IndexFunc(result.Checks, func(c Check) bool { return c.Name == v.Property })
		}
		if at < 0 {
			result.Checks = append(result.Checks, Check{Name: v.Property})
			at = len(result.Checks) - 1
		}
		result.Checks[at].Violations = append(result.Checks[at].Violations, Violation{What: v.What, Step: v.Step, Time: v.Time})
	}
	return &Page{Result: result, Failure: found.Failure, Run: found.Outcome.Run, Subject: found.Subject}
}

// PageOfRecord returns the page of a run that cannot be replayed, such as one of real processes.
// The result holds its checks.
func PageOfRecord(run *scenarios.Run, result Result) *Page {
	p := &Page{Result: result, Run: run}
	for _, check := range result.Checks {
		if len(check.Violations) == 0 || p.Failure != nil && (check.ID == "" || idOf(p.Failure.Violation.Property) != "") {
			continue // prefer the first invariant to other checks
		}
		v := check.Violations[0]
		first := properties.Violation{Property: check.Title(), Step: v.Step, Time: v.Time, What: v.What}
		p.Failure = &explore.Failure{Outcome: &explore.Outcome{Run: run}, Violation: first}
	}
	return p
}

//go:embed page
var pageFiles embed.FS

var pageTemplate = template.Must(template.New("run.html").Funcs(template.FuncMap{
	"file": func(name string) (string, error) {
		text, err := pageFiles.ReadFile("page/" + name)
		return string(text), err
	},
	"css": func(text string) template.CSS { return template.CSS(text) },
	"js":  func(text string) template.JS { return template.JS(text) },
}).ParseFS(pageFiles, "page/*.html"))

// pageData is what the template shows.
type pageData struct {
	Title, Variant, Seed string
	Status               Status
	Verdict              string // in a few words
	Headline, Lede       string
	Detail               string // the rest of a violation, such as a stack
	Window               string // the crash window, as the crash table names it
	Checks               []Check
	Also                 []storyEntry // further violations
	Output               []storyEntry // what the processes printed
	Plan                 []string
	Reproduce            string
	Hash                 string
	Steps                int

	Story     []storyEntry
	Lanes     []lane
	Instants  []instant
	Units     float64
	Letters   int             // length of the longest lane name
	Kinds     map[string]bool // the kinds of bars in use
	Documents bool            // the run writes some
	Data      template.JS
}

// Write writes the page.
func (p *Page) Write(out io.Writer) error {
	j := p.Run.Journal
	sentence := p.Sentence
	if sentence == nil {
		sentence = Sentence(j)
	}
	names := namesOf(j)
	sentences := make([]string, len(j.Events))
	for i := range j.Events {
		sentences[i] = names.abbreviate(sentence(&j.Events[i]))
		if write, is := j.Events[i].Data.(*journal.Write); is { // drop the ID, now a duplicate name
			sentences[i] = strings.Replace(sentences[i], ", "+names.short[write.Key]+")", ")", 1)
		}
	}
	shown := excerpt(j, p.Evidence)
	lanes := lanesOf(j, shown, names, p.laneNotes(sentences))
	if p.Failure != nil {
		lanes.violation(j, p.Failure.Violation)
	}
	scale := lanes.scale()
	d := pageData{
		Title: p.Result.Name, Seed: fmt.Sprint(p.Run.Seed), Status: p.Result.Status(), Checks: inDisplayOrder(p.Result.Checks), Plan: planLines(p.Run),
		Reproduce: p.Result.Reproduce, Hash: cmp.Or(p.Run.StoredHash, j.Hash()), Steps: j.Steps(), Units: scale.units,
		Kinds: map[string]bool{}, Output: outputOf(j),
		Lanes: lanes.byProcess(j, scale, p.Evidence), Instants: scale.instants(), Window: windowOf(j),
	}
	if s := p.Run.Scenario; s != nil {
		d.Title, d.Variant = s.Name, p.Run.Variant.String()
	}
	for _, lane := range d.Lanes {
		d.Letters = max(d.Letters, len(lane.Name))
		for _, b := range lane.Bars {
			d.Kinds[b.Kind], d.Kinds[b.Ends] = true, true
		}
	}
	callers := explore.CallersOf(p.Subject, &explore.Outcome{Run: p.Run})
	p.summarize(&d, callers, names, sentences)
	first := 0
	if len(d.Story) > 0 {
		first = d.Story[len(d.Story)-1].Step
	}
	record := recordOf(j, shown, names, sentences, callers)
	record.setPositions(j, scale, first)
	d.Documents = len(record.Documents) > 0
	data, err := json.Marshal(record) // escapes anything that would close the script element
	if err != nil {
		return err
	}
	d.Data = template.JS(data)
	return pageTemplate.ExecuteTemplate(out, "run.html", &d)
}

// ofUser reports whether the page is about a violation of a user's own invariant, which names no
// document of the engine that its story could follow.
func (p *Page) ofUser() bool {
	return p.Failure != nil && p.Sentence != nil && idOf(p.Failure.Violation.Property) == ""
}

// maxLaneNotes is about how many events the lanes of a user's test mark.
const maxLaneNotes = 120

// laneNotes returns the sentences of the events that the lanes mark.
func (p *Page) laneNotes(sentences []string) []string {
	if !p.ofUser() {
		return sentences
	}
	j, notes := *p.Run.Journal, make([]string, len(sentences))
	j.Output = nil // it has no mark, so it must take no room
	for _, line := range timeline.Excerpt(&j, sentences, p.Evidence, maxLaneNotes) {
		notes[line.Event] = line.Text
	}
	return notes
}

// maxOutputLines bounds the output on a page. The last lines are the closest to a violation.
const maxOutputLines = 2000

func outputOf(j *journal.Journal) (lines []storyEntry) {
	for _, output := range j.Output {
		step := j.Events[max(0, output.Before-1)].Step
		for line := range strings.Lines(output.Text) {
			lines = append(lines, storyEntry{
				Step: step, Time: formatDuration(output.Time), Process: j.ProcessName(output.Process), Text: timeline.Printable(line),
			})
		}
	}
	if omitted := len(lines) - maxOutputLines; omitted > 0 {
		return append([]storyEntry{{Text: fmt.Sprintf("… %d earlier lines are left out", omitted)}}, lines[omitted:]...)
	}
	return lines
}

// summarize fills in the verdict, the headline and the story.
func (p *Page) summarize(d *pageData, callers *explore.Callers, names *names, sentences []string) {
	j := p.Run.Journal
	d.Lede = describeOutcome(j)
	violated, vacuous := 0, 0
	for i := range d.Checks {
		check := &d.Checks[i]
		if len(check.Violations) > 0 {
			violated++
		} else if check.Vacuous() {
			vacuous++
		}
		for _, v := range check.Violations {
			if p.Failure == nil || check.Title() != p.Failure.Violation.Property {
				d.Also = append(d.Also, storyEntry{
					Step: v.Step, Time: formatDuration(v.Time), Process: check.Label(), Text: names.abbreviate(v.What),
				})
				break
			}
		}
	}
	if p.Failure != nil {
		d.Verdict = violationTitle(p.Failure.Violation.Property)
		if len(d.Also) > 0 {
			d.Verdict += fmt.Sprintf(", and %d more", len(d.Also))
		}
		headline, detail, _ := strings.Cut(names.abbreviate(p.Failure.Violation.What), "\n")
		d.Headline, d.Detail = sentenceOf(strings.TrimSuffix(headline, ":")), detail
		d.Story = p.story(callers, names, sentences)
		return
	}
	d.Headline = sentenceOf(describeFaults(j, names))
	if p.Run.Scenario != nil {
		d.Headline = sentenceOf(p.Run.Scenario.Title)
	}
	d.Verdict = fmt.Sprintf("All %d checks hold", len(d.Checks))
	if vacuous > 0 {
		d.Verdict = fmt.Sprintf("%d checks hold, %d had nothing to judge", len(d.Checks)-vacuous, vacuous)
	}
	if violated > 0 {
		d.Verdict = "Not as expected"
		d.Headline, d.Also = sentenceOf(d.Also[0].Text), d.Also[1:]
	}
}

// sentenceOf capitalizes a text and ends it with a period.
func sentenceOf(text string) string {
	if text == "" {
		return ""
	}
	first := []rune(text)
	// Process names keep their case.
	if word, _, _ := strings.Cut(text, " "); !strings.ContainsAny(word, "-0123456789") {
		first = slices.Concat([]rune(strings.ToUpper(string(first[:1]))), first[1:])
	}
	return strings.TrimSuffix(string(first), ".") + "."
}

// describeFaults lists the first faults injected in a run.
func describeFaults(j *journal.Journal, names *names) string {
	var injected []string
	more := 0
	for i := range j.Events {
		fault, is := j.Events[i].Data.(*journal.Fault)
		switch {
		case !is:
		case len(injected) == 3:
			more++
		default:
			injected = append(injected, fmt.Sprintf("%s: %s",
				j.ProcessName(j.Events[i].Process), names.abbreviate(timeline.Fault(fault.Fault, false))))
		}
	}
	if len(injected) == 0 {
		return "nothing went wrong"
	}
	if more > 0 {
		injected = append(injected, fmt.Sprintf("and %d more faults", more))
	}
	return strings.Join(injected, "; ")
}

// describeOutcome summarizes the outcomes of all deliveries.
func describeOutcome(j *journal.Journal) string {
	outcomes := scenarios.Outcomes(j)
	starts, effects, ended := 0, 0, map[string]int{}
	for _, o := range outcomes {
		starts, effects = starts+o.Starts, effects+o.Effects
		ended[o.Status]++
	}
	if len(outcomes) == 0 {
		return ""
	}
	counts := fmt.Sprintf("%s, %s.", plural(starts, "handler start"), plural(effects, "side effect"))
	if len(outcomes) == 1 {
		took := " after " + formatDuration(lastEnd(j)-outcomes[0].Stored)
		switch outcomes[0].Status {
		case "success":
			return "The event was delivered" + took + ": " + counts
		case "error":
			return "The delivery failed" + took + ": " + counts
		case "pending":
			return "The event was never delivered: " + counts
		}
		return "The event was never discovered: " + counts
	}
	text := fmt.Sprintf("%d of %d deliveries succeeded", ended["success"], len(outcomes))
	if failed := ended["error"]; failed > 0 {
		text += fmt.Sprintf(", %d failed", failed)
	}
	if left := len(outcomes) - ended["success"] - ended["error"]; left > 0 {
		text += fmt.Sprintf(", %d did not end", left)
	}
	return text + ": " + counts
}

// lastEnd is when the last delivery ended.
func lastEnd(j *journal.Journal) (end time.Duration) {
	for i := range j.Events {
		write, is := j.Events[i].Data.(*journal.Write)
		if is && (write.Point == string(protocol.DeliverySucceed) || write.Point == string(protocol.DeliveryFail)) {
			end = j.Events[i].Time
		}
	}
	return end
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}

// windowOf describes the crash window in which a process died, using the crash table's text.
func windowOf(j *journal.Journal) string {
	for i := range j.Events {
		fault, is := j.Events[i].Data.(*journal.Fault)
		if !is || fault.Kind != faults.Crash {
			continue
		}
		for _, s := range scenarios.All {
			row := s.Row
			if row == nil || fault.Point != row.After && fault.Position != faults.Before ||
				fault.Point != row.Before && fault.Position == faults.Before {
				continue
			}
			return row.String()
		}
	}
	return ""
}
