package reports

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/sim/journal"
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
	names     *names
	callers   *explore.Callers
	documents map[string]*documentHistory // by collection and key
	about     map[int]string              // by task, the event of its current Store call
	clock     clock
	idle      idleFilter
	omitted   omissions
}

func recordOf(j *journal.Journal, shown []bool, names *names, sentences []string, callers *explore.Callers) *record {
	record := &record{
		Steps: j.Steps(), index: map[string]int{}, Events: [][8]any{}, Documents: []*documentHistory{},
		IDs: map[string]string{},
	}
	record.text("")
	for process := range len(j.Processes) + 1 {
		record.Processes = append(record.Processes, laneName(j, process))
	}
	r := &recorder{
		record: record, names: names, callers: callers, documents: map[string]*documentHistory{}, about: map[int]string{},
		idle: idleFilter{record: record, rows: map[idleKey]*idleRow{}}, omitted: omissions{record: record},
	}
	for i := range j.Events {
		event := &j.Events[i]
		subject := subjectOf(event, names, r.about)
		if !shown[i] {
			r.omitted.omit(event)
			continue
		}
		for _, earlier := range r.omitted.flush(event) {
			r.change(earlier, names.event(earlier.Key))
		}
		r.observe(i, event, subject, sentences[i])
	}
	r.idle.annotate()
	for _, id := range names.ids {
		if _, used := record.index[names.short[id]]; used {
			record.IDs[names.short[id]] = id
		}
	}
	return record
}

// observe adds an event, unless it has no description.
func (r *recorder) observe(i int, event *journal.Event, subject, sentences string) {
	changed, line := "", ""
	switch data := event.Data.(type) {
	case *journal.Start:
		r.clock.start = time.UnixMilli(data.Clock)
	case *journal.Write:
		changed = r.change(data, subject)
	case *journal.Command:
		if lines := r.callers.Lines(i); len(lines) > 0 {
			line = fmt.Sprintf("%s:%d", lines[0].File, lines[0].Line)
		}
	}
	text, matters := sentences, 1
	if text == "" {
		text, matters = describeMinorEvent(event, changed, r.names), 0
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
func (r *recorder) change(write *journal.Write, subject string) string {
	key := write.Collection + "\x00" + write.Key
	if r.documents[key] == nil {
		r.documents[key] = &documentHistory{
			Collection: r.text(write.Collection), Key: r.text(r.names.abbreviate(write.Key)), About: r.text(subject),
			now: map[int]int{},
		}
		r.Documents = append(r.Documents, r.documents[key])
	}
	return r.write(r.documents[key], write, r.names, r.clock)
}

// write appends a document's delta and returns the names of the changed fields. The version belongs
// to the record's next event.
func (r *record) write(d *documentHistory, write *journal.Write, names *names, clock clock) string {
	version := []int{len(r.Events)}
	if write.Document == nil {
		d.Versions, d.now, d.fields = append(d.Versions, version), map[int]int{}, nil
		return "is deleted"
	}
	var fields []string
	has := map[int]bool{}
	for _, field := range write.Document {
		key, value := r.text(field.Key), r.text(names.abbreviate(clock.value(field.Value)))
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
	case *journal.Write:
		return data.Point
	case *journal.Fault:
		return data.Point
	}
	return ""
}

// subjectOf returns the published event that a journal event concerns. A command inherits that of
// its task's current Store call.
func subjectOf(event *journal.Event, names *names, about map[int]string) string {
	switch data := event.Data.(type) {
	case *journal.Question:
		about[event.Task] = names.event(data.Delivery)
		if about[event.Task] == "" {
			about[event.Task] = names.event(data.Key)
		}
	case *journal.Answer:
		defer delete(about, event.Task)
	case *journal.Write:
		return names.event(data.Key)
	case *journal.Attempt:
		return names.short[data.Event]
	case *journal.Effect:
		return names.event(data.Delivery)
	case *journal.Publication:
		return names.short[data.Event]
	}
	return about[event.Task]
}

// describeMinorEvent describes an event that the timeline omits.
func describeMinorEvent(event *journal.Event, changed string, names *names) string {
	switch data := event.Data.(type) {
	case *journal.Command:
		return strings.TrimSpace(fmt.Sprintf("sends %s: %s %s", data.Point, data.Name, kindOf(data.Collection)))
	case *journal.Reply:
		text := "receives the reply to " + data.Point
		if event.Kind == journal.Applied {
			text = fmt.Sprintf("%s is applied: %s", data.Point, plural(int(data.Documents), "document"))
		}
		if data.Error != "" {
			text += ", " + names.abbreviate(data.Error)
		}
		return text
	case *journal.Write:
		return fmt.Sprintf("%s of %s: %s", kindOf(data.Collection), names.abbreviate(data.Key), changed)
	case *journal.Advance:
		return formatDuration(data.Span) + " pass"
	case *journal.Task:
		return "task " + data.Name + " begins"
	case *journal.Notification:
		return "is notified of " + names.abbreviate(data.Key)
	}
	return ""
}

// clock formats dates as virtual time.
type clock struct{ start time.Time }

// value formats a field for display.
func (c clock) value(value any) string {
	switch v := value.(type) {
	case nil:
		return "null"
	case string:
		return v
	case bson.DateTime:
		if since := v.Time().Sub(c.start); since > -24*time.Hour && since < 24*time.Hour {
			return "at " + journal.Clock(since)
		}
		return v.Time().UTC().Format("2006-01-02 15:04:05")
	case bson.Timestamp:
		return fmt.Sprintf("%d s, %d", int64(v.T)-c.start.Unix(), v.I)
	case bson.D:
		fields := make([]string, len(v))
		for i, field := range v {
			fields[i] = field.Key + ": " + c.value(field.Value)
		}
		return "{" + strings.Join(fields, ", ") + "}"
	case bson.A:
		elements := make([]string, len(v))
		for i, element := range v {
			elements[i] = c.value(element)
		}
		return "[" + strings.Join(elements, ", ") + "]"
	}
	return fmt.Sprint(value)
}
