// Package page renders one run as a self-contained HTML file. The same run gives the same bytes.
package page

import (
	"cmp"
	"embed"
	"encoding/json"
	"fmt"
	"html/template"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// Page is what a page is made from.
type Page struct {
	Title, Variant, Reproduce string
	Status                    string // holds, violated or skipped
	Hash                      string // of the journal, if another build has made it
	Run                       *finding.Outcome
	Subject                   finding.Subject  // repeats the run; nil if that is impossible
	Failure                   *finding.Failure // nil if the run holds
	Checks                    []Check
	Sentences                 []string // for each event; empty for a minor one
	Evidence                  []int    // the journal indexes of the events that the story must include
	Race                      string   // the switches of goroutines, with their source
	// Table is the crash table of the run's test, or nil.
	Table *crashtable.Table
	// Crash is the crash window of the failure, if it has one.
	Crash window.Window
	// HasIndex says that the page lies beside an index.html, to which it links.
	HasIndex bool
	Protocol
}

// Protocol is what a subject with a protocol of its own adds to its page. All of it is optional.
type Protocol struct {
	Names Names
	// Draw takes the lanes through the journal, and adds the subject's bars.
	Draw func(*Lanes)
	// Path returns the journal indexes of the events that lead to the violation.
	Path func() []int
	// InvariantID is the short name of the violated invariant, such as I3.
	InvariantID, Explanation string
	Headline, Lede, Window   string
	// Verdict, if set, replaces the count of the checks that hold, for a run that proves nothing.
	Verdict string
	Account *Account
}

// Account leads the page of a run that holds.
type Account struct {
	Events     []int  // the journal indexes of the turning points
	Omitted    int    // how many later ones are left out
	Repeat     string // why a side effect has happened again
	Guarantees []Check
}

// Names gives short names to the IDs of a run.
type Names interface {
	Abbreviate(text string) string
	// About returns the name of what an event concerns. It is called on the events in order.
	About(*journal.Event) string
	// IDs maps the short names to their IDs.
	IDs() map[string]string
}

// lastDigits abbreviates each UUID to its end.
type lastDigits struct{}

var uuid = regexp.MustCompile(`\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{8}([0-9a-f]{4})\b`)

func (lastDigits) Abbreviate(text string) string { return uuid.ReplaceAllString(text, "…$1") }
func (lastDigits) About(*journal.Event) string   { return "" }
func (lastDigits) IDs() map[string]string        { return nil }

// Check is an invariant of the run.
type Check struct {
	Label, Statement, Exercise string
	Notes                      []string
	Vacuous                    bool               // it had nothing to judge
	Violation                  *finding.Violation // the first
}

// OfFailure returns the page of a failure, without its Sentences.
func OfFailure(title string, f *finding.Failure) *Page {
	p := &Page{Title: title, Status: "violated", Run: f.Outcome, Subject: f.Subject, Failure: f}
	for _, v := range f.Outcome.Violations {
		if !slices.ContainsFunc(p.Checks, func(c Check) bool { return c.Label == v.Property }) {
			p.Checks = append(p.Checks, Check{Label: v.Property, Violation: &v})
		}
	}
	return p
}

func (p *Page) violationTitle() string {
	name := p.Failure.Violation.Property
	if p.InvariantID != "" {
		return cmp.Or(finding.PlainNames[name], name) + " is violated"
	}
	return "Invariant violated: " + name
}

//go:embed assets
var pageFiles embed.FS

// Templates returns those of a run's page. Other pages add to them, to share the head and the
// style.
func Templates() *template.Template {
	return template.Must(template.New("run.html").Funcs(template.FuncMap{
		"file": func(name string) (string, error) {
			text, err := pageFiles.ReadFile("assets/" + name)
			return string(text), err
		},
		"css": func(text string) template.CSS { return template.CSS(text) },
		"js":  func(text string) template.JS { return template.JS(text) },
	}).ParseFS(pageFiles, "assets/*.html"))
}

// pageData is what the template shows.
type pageData struct {
	Title, Variant, Seed string
	Status               string
	Verdict              string // in a few words
	Headline, Lede       string
	Detail               string // the rest of a violation, such as a stack
	Race                 string
	Window               string // the crash window, as the crash table names it
	Table                *crashtable.Table
	Crash                window.Window
	Checks               []Check
	Also                 []storyEntry // further violations
	Output               []storyEntry // what the processes printed
	Plan                 []string
	Reproduce            string
	Hash                 string
	Steps                int
	HasIndex             bool
	Account              *Account
	Turns                []storyEntry // the events of the account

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
	names, sentences := cmp.Or[Names](p.Names, lastDigits{}), make([]string, len(j.Events))
	for i, sentence := range p.Sentences {
		sentences[i] = names.Abbreviate(sentence)
	}
	shown := excerpt(j, p.Evidence)
	lanes := lanesOf(j, shown, p.Draw, p.laneNotes(sentences))
	if p.Failure != nil {
		lanes.violation(j, p.Failure.Violation, p.InvariantID, p.violationTitle())
	}
	scale := lanes.scale()
	d := pageData{
		Title: p.Title, Variant: p.Variant, Seed: fmt.Sprint(p.Run.Seed), Status: p.Status, Checks: p.Checks, Lede: p.Lede,
		Plan:      strings.FieldsFunc(p.Run.Plan.String(), func(r rune) bool { return r == '\n' }),
		Reproduce: p.Reproduce, Hash: cmp.Or(p.Hash, j.Hash()), Steps: j.Steps(), Units: scale.units,
		Kinds: map[string]bool{}, Output: outputOf(j), Table: p.Table, Crash: p.Crash,
		HasIndex: p.HasIndex, Account: p.Account, Turns: p.turns(sentences),
		Lanes: lanes.byProcess(j, scale, p.Evidence), Instants: scale.instants(), Window: p.Window, Race: p.Race,
	}
	for _, lane := range d.Lanes {
		d.Letters = max(d.Letters, len(lane.Name))
		for _, b := range lane.Bars {
			d.Kinds[b.Kind], d.Kinds[b.Ends] = true, true
		}
	}
	callers := finding.CallersOf(p.Subject, p.Run)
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
	return Templates().ExecuteTemplate(out, "run.html", &d)
}

// maxLaneNotes is about how many events the lanes of a user's test mark.
const maxLaneNotes = 120

// laneNotes returns the sentences of the events that the lanes mark.
func (p *Page) laneNotes(sentences []string) []string {
	if p.Failure == nil || p.Path != nil {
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
		if output.Note {
			continue
		}
		step := j.Events[max(0, output.Before-1)].Step
		for line := range strings.Lines(output.Text) {
			lines = append(lines, storyEntry{
				Step: step, Time: FormatDuration(output.Time), Process: j.ProcessName(output.Process), Text: timeline.Printable(line),
			})
		}
	}
	if omitted := len(lines) - maxOutputLines; omitted > 0 {
		return append([]storyEntry{{Text: fmt.Sprintf("… %d earlier lines are left out", omitted)}}, lines[omitted:]...)
	}
	return lines
}

// summarize fills in the verdict, the headline and the story.
func (p *Page) summarize(d *pageData, callers *finding.Callers, names Names, sentences []string) {
	j := p.Run.Journal
	violated, vacuous := 0, 0
	for _, check := range d.Checks {
		if v := check.Violation; v != nil {
			violated++
			if p.Failure == nil || v.Property != p.Failure.Violation.Property {
				d.Also = append(d.Also, storyEntry{Step: v.Step, Time: FormatDuration(v.Time), Process: check.Label, Text: names.Abbreviate(v.What)})
			}
		} else if check.Vacuous {
			vacuous++
		}
	}
	if p.Failure != nil {
		d.Verdict = p.violationTitle()
		if len(d.Also) > 0 {
			d.Verdict += fmt.Sprintf(", and %d more", len(d.Also))
		}
		headline, detail, _ := strings.Cut(names.Abbreviate(p.Failure.Violation.What), "\n")
		d.Headline, d.Detail = SentenceOf(strings.TrimSuffix(headline, ":")), detail
		d.Story = p.story(callers, sentences)
		return
	}
	d.Headline = SentenceOf(cmp.Or(p.Headline, describeFaults(j, names)))
	d.Verdict = fmt.Sprintf("All %d checks hold", len(d.Checks))
	if vacuous > 0 {
		d.Verdict = fmt.Sprintf("%d checks hold, %d had nothing to judge", len(d.Checks)-vacuous, vacuous)
	}
	d.Verdict = cmp.Or(p.Verdict, d.Verdict)
	if violated > 0 {
		d.Verdict = "Not as expected"
		d.Headline, d.Also = SentenceOf(d.Also[0].Text), d.Also[1:]
	}
}

// SentenceOf capitalizes a text and ends it with a period.
func SentenceOf(text string) string {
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
func describeFaults(j *journal.Journal, names Names) string {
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
				j.ProcessName(j.Events[i].Process), names.Abbreviate(timeline.Fault(fault.Fault, false))))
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

// Plural counts something.
func Plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
