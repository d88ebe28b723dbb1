package page

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// record is the compact form of a run that the page's script reads. Strings are interned, and
// documents are stored as deltas.
type record struct {
	Texts     []string `json:"texts"`
	Processes []string `json:"processes"`
	Steps     int      `json:"steps"`
	First     int      `json:"first"` // the step shown initially
	// Events are [step, milliseconds, process, point, event, text, matters, line]: all but the
	// first three and the last but one are indexes of Texts.
	Events [][8]any `json:"events"`
	// Documents are in order of creation.
	Documents []*documentHistory `json:"documents"`
	// Places are [step, percent of the width].
	Places [][2]float64 `json:"places"`
	// IDs maps short names to full IDs.
	IDs map[string]string `json:"ids"`

	index map[string]int // into Texts
}

// documentHistory holds every version of a document.
type documentHistory struct {
	Collection int `json:"c"`
	Key        int `json:"k"`
	About      int `json:"e"` // the event that it belongs to
	// Versions are deltas: [event, field, value, field, value, …]. A value of -1 removes the field,
	// and a version without fields deletes the document.
	Versions [][]int `json:"v"`

	now    map[int]int // current value by field
	fields []int
}

func (r *record) text(text string) int {
	if i, known := r.index[text]; known {
		return i
	}
	r.Texts = append(r.Texts, text)
	r.index[text] = len(r.Texts) - 1
	return len(r.Texts) - 1
}

// recorder turns a journal into a record.
type recorder struct {
	*record
	names     Names
	callers   *finding.Callers
	documents map[string]*documentHistory // by collection and key
	start     time.Time                   // the wall clock
	idle      idleFilter
	omitted   omissions
}

func recordOf(j *journal.Journal, shown []bool, names Names, sentences []string, callers *finding.Callers) *record {
	record := &record{
		Steps: j.Steps(), index: map[string]int{}, Events: [][8]any{}, Documents: []*documentHistory{},
		IDs: map[string]string{},
	}
	record.text("")
	for process := range len(j.Processes) + 1 {
		record.Processes = append(record.Processes, laneName(j, process))
	}
	r := &recorder{
		record: record, names: names, callers: callers, documents: map[string]*documentHistory{},
		idle: idleFilter{record: record, rows: map[idleKey]*idleRow{}}, omitted: omissions{record: record},
	}
	for i := range j.Events {
		event := &j.Events[i]
		subject := names.About(event)
		if !shown[i] {
			r.omitted.omit(event, subject)
			continue
		}
		for _, earlier := range r.omitted.flush(event) {
			r.change(earlier.Change, earlier.subject)
		}
		r.observe(i, event, subject, sentences[i])
	}
	r.idle.annotate()
	for short, id := range names.IDs() {
		if _, used := record.index[short]; used {
			record.IDs[short] = id
		}
	}
	return record
}

// observe adds an event, unless it has no description.
func (r *recorder) observe(i int, event *journal.Event, subject, sentences string) {
	changed, line := "", ""
	switch data := event.Data.(type) {
	case *journal.Start:
		r.start = time.UnixMilli(data.Clock)
	case journal.Changer:
		changed = r.change(data.Change(), subject)
	case *journal.Command:
		if lines := r.callers.Lines(i); len(lines) > 0 {
			line = fmt.Sprintf("%s:%d", lines[0].File, lines[0].Line)
		}
	}
	text, matters := sentences, 1
	if text == "" {
		text, matters = DescribeMinorEvent(event, changed, r.names), 0
	}
	if text == "" || r.idle.suppress(event, text, matters > 0 || changed != "") {
		return
	}
	r.Events = append(r.Events, [8]any{
		event.Step, float64(event.Time.Microseconds()) / 1000, event.Process, r.text(pointOf(event)), r.text(subject),
		r.text(text), matters, r.text(line),
	})
}

// change records a write and returns the names of the changed fields.
func (r *recorder) change(write journal.Change, subject string) string {
	key := write.Collection + "\x00" + write.Key
	if r.documents[key] == nil {
		r.documents[key] = &documentHistory{
			Collection: r.text(write.Collection), Key: r.text(r.names.Abbreviate(write.Key)), About: r.text(subject),
			now: map[int]int{},
		}
		r.Documents = append(r.Documents, r.documents[key])
	}
	return r.write(r.documents[key], write, r.names, r.start)
}

// write appends a document's delta and returns the names of the changed fields. The version belongs
// to the record's next event.
func (r *record) write(d *documentHistory, write journal.Change, names Names, start time.Time) string {
	version := []int{len(r.Events)}
	document := write.Fields(start)
	if document == nil {
		d.Versions, d.now, d.fields = append(d.Versions, version), map[int]int{}, nil
		return "is deleted"
	}
	var fields []string
	has := map[int]bool{}
	for _, field := range document {
		key, value := r.text(field.Key), r.text(names.Abbreviate(field.Value))
		has[key] = true
		was, known := d.now[key]
		if !known {
			d.fields = append(d.fields, key)
		}
		if !known || was != value {
			version = append(version, key, value)
			fields = append(fields, field.Key)
			d.now[key] = value
		}
	}
	d.fields = slices.DeleteFunc(d.fields, func(key int) bool {
		if has[key] {
			return false
		}
		version, fields = append(version, key, -1), append(fields, r.Texts[key])
		delete(d.now, key)
		return true
	})
	d.Versions = append(d.Versions, version)
	if len(version) == 1 {
		// Nothing changed, but an empty version would mean a deletion.
		d.Versions[len(d.Versions)-1] = append(version, r.text("_id"), d.now[r.text("_id")])
	}
	return strings.Join(fields, ", ")
}

// setPositions records each step's position on the page, and the initial step: the violation, else
// the first fault, else the end.
func (r *record) setPositions(j *journal.Journal, scale *scale, first int) {
	r.First = first
	for i, pos := range scale.positions {
		if pos.event == math.MaxInt {
			continue // a lease expiry, which is not a step
		}
		step := float64(j.Events[pos.event].Step)
		if n := len(r.Places); n == 0 || r.Places[n-1][0] < step {
			r.Places = append(r.Places, [2]float64{step, scale.percent(scale.left[i] + 0.25)})
		}
	}
	for i := range j.Events {
		if kind := j.Events[i].Kind; r.First == 0 && (kind == journal.FaultStruck || kind == journal.Withheld) {
			r.First = j.Events[i].Step
		}
	}
	if r.First == 0 {
		r.First = r.Steps
	}
}

// pointOf returns the event's injection point.
func pointOf(event *journal.Event) string {
	switch data := event.Data.(type) {
	case *journal.Command:
		return data.Point
	case *journal.Reply:
		return data.Point
	case *journal.Script:
		return data.Point
	case journal.Changer:
		return data.Change().Point
	case *journal.Fault:
		return data.Point
	}
	return ""
}

// DescribeMinorEvent describes an event that the timeline omits.
func DescribeMinorEvent(event *journal.Event, changed string, names Names) string {
	switch data := event.Data.(type) {
	case *journal.Command:
		return strings.TrimSpace(fmt.Sprintf("sends %s: %s %s", data.Point, data.Name, KindOf(data.Collection)))
	case *journal.Reply:
		text := "receives the reply to " + data.Point
		if event.Kind == journal.Applied {
			text = fmt.Sprintf("%s is applied: %s", data.Point, Plural(int(data.Documents), "document"))
		}
		if data.Error != "" {
			text += ", " + names.Abbreviate(data.Error)
		}
		return text
	case journal.Changer:
		return fmt.Sprintf("%s of %s: %s", KindOf(data.Change().Collection), names.Abbreviate(data.Change().Key), changed)
	case *journal.Advance:
		return FormatDuration(data.Span) + " pass"
	case *journal.Task:
		return "task " + data.Name + " begins"
	case *journal.Notification:
		return "is notified of " + names.Abbreviate(data.Key)
	}
	return ""
}

// KindOf is the end of a collection's name, after its prefix.
func KindOf(collection string) string { return collection[strings.LastIndexByte(collection, '.')+1:] }
