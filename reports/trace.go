package reports

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// One trace file holds a run in two formats: resourceSpans is OTLP JSON, for Jaeger, and
// traceEvents is Chrome's format, for Perfetto. The readers of each ignore unknown keys.

// span is the format-independent form of a span.
type span struct {
	process    int // 0 is the run itself
	task       int // of a command; otherwise 0
	name       string
	parent     int // in the list, from 1; 0 is none
	start, end time.Duration
	attributes []string // alternating keys and values
	marks      []mark
	failed     bool
}

// mark is an instant event within a span.
type mark struct {
	name string
	at   time.Duration
}

// tracer collects the spans of a run.
type tracer struct {
	spans        []span
	stamps       []time.Duration // of each event
	incarnations map[int]int     // span by process
	open         map[int]int     // span of the current command, by task
}

// WriteTrace writes the run as a trace. Times are virtual. Steps at the same instant are spaced a
// microsecond apart.
func WriteTrace(out io.Writer, j *journal.Journal) error {
	names, sentences := namesOf(j), make([]string, len(j.Events))
	sentence := Sentence(j)
	t := &tracer{stamps: make([]time.Duration, len(j.Events)), incarnations: map[int]int{}, open: map[int]int{}}
	last, step := time.Duration(0), 0
	for i := range j.Events {
		event := &j.Events[i]
		sentences[i] = names.Abbreviate(sentence(event))
		if event.Step != step {
			last, step = last+time.Microsecond, event.Step
		}
		last = max(last, event.Time)
		t.stamps[i] = last
	}
	t.begin(span{name: "run", end: last})
	for i := range j.Events {
		t.observe(j, i, sentences[i])
	}
	t.bars(page.Bars(j.Core(), drawEngine(j, names), sentences))
	start := time.UnixMilli(0)
	for i := range j.Events {
		if begun, is := j.Events[i].Data.(*journal.Start); is {
			start = time.UnixMilli(begun.Clock)
		}
	}
	return json.NewEncoder(out).Encode(struct {
		Events []chromeEvent  `json:"traceEvents"` // Perfetto detects the format by the first key
		Spans  []otlpResource `json:"resourceSpans"`
	}{t.chrome(j), t.otlp(j, start)})
}

// begin adds a span and returns its index, from 1.
func (t *tracer) begin(s span) int {
	if s.end == 0 {
		s.end = t.stamps[len(t.stamps)-1]
	}
	t.spans = append(t.spans, s)
	return len(t.spans)
}

func (t *tracer) observe(j *journal.Journal, i int, sentence string) {
	event, at := &j.Events[i], t.stamps[i]
	switch data := event.Data.(type) {
	case *journal.Life:
		t.incarnations[event.Process] = t.begin(span{
			process: event.Process, name: fmt.Sprintf("life %d", data.Number), parent: 1, start: at,
		})
	case *journal.End:
		if life := t.incarnations[event.Process]; event.Kind == journal.ProcessDied && life > 0 {
			t.spans[life-1].end, t.spans[life-1].failed = at, data.Reason != "done"
		}
	case *journal.Command:
		t.open[event.Task] = t.begin(span{
			process: event.Process, task: event.Task, name: data.Point, parent: t.incarnations[event.Process], start: at, end: at,
			attributes: []string{
				"db.operation.name", data.Name, "db.collection.name", data.Collection, "fencepost.step",
				strconv.Itoa(event.Step),
			},
		})
	case *journal.Reply:
		if command := t.open[event.Task]; command > 0 {
			t.spans[command-1].end = at
			t.spans[command-1].failed = t.spans[command-1].failed || data.Error != ""
		}
	case *journal.Fault, *journal.Obstacle, *journal.Effect, *journal.Problem:
		if life := t.incarnations[event.Process]; sentence != "" && life > 0 {
			t.spans[life-1].marks = append(t.spans[life-1].marks, mark{sentence, at})
		}
	}
}

// bars adds spans for leases and handlers. A handler is a child of the lease that it started under.
func (t *tracer) bars(all []*page.Bar) {
	leases := map[string]int{}
	for _, b := range all {
		if b.Kind != "lease" && b.Kind != "handler" && b.Kind != "order" {
			continue
		}
		process, from, to := b.Extent(t.stamps)
		attempt := fmt.Sprint(process, " ", b.Group)
		parent := t.incarnations[process]
		if lease := leases[attempt]; b.Kind == "handler" && lease > 0 {
			parent = lease
		}
		added := t.begin(span{
			process: process, name: b.Title, parent: parent, start: from, end: to,
			failed:     b.Ends == "expired" || b.Ends == "error" || b.Ends == "cut",
			attributes: []string{"fencepost.ends", b.Ends, "fencepost.step", strconv.Itoa(b.Step)},
		})
		if b.Kind == "lease" {
			leases[attempt] = added
		}
	}
}

// The objects of OTLP in JSON (opentelemetry-proto, trace/v1/trace.proto).
type (
	otlpResource struct {
		Resource otlpAttributes `json:"resource"`
		Scopes   []otlpScope    `json:"scopeSpans"`
	}
	otlpAttributes struct {
		Attributes []otlpAttribute `json:"attributes"`
	}
	otlpAttribute struct {
		Key   string    `json:"key"`
		Value otlpValue `json:"value"`
	}
	otlpValue struct {
		Text string `json:"stringValue"`
	}
	otlpScope struct {
		Scope struct {
			Name string `json:"name"`
		} `json:"scope"`
		Spans []otlpSpan `json:"spans"`
	}
	otlpSpan struct {
		Trace      string          `json:"traceId"`
		ID         string          `json:"spanId"`
		Parent     string          `json:"parentSpanId,omitempty"`
		Name       string          `json:"name"`
		Kind       int             `json:"kind"`
		Start      string          `json:"startTimeUnixNano"`
		End        string          `json:"endTimeUnixNano"`
		Attributes []otlpAttribute `json:"attributes,omitempty"`
		Events     []otlpEvent     `json:"events,omitempty"`
		Status     struct {
			Code int `json:"code,omitempty"`
		} `json:"status"`
	}
	otlpEvent struct {
		Time string `json:"timeUnixNano"`
		Name string `json:"name"`
	}
)

// The values of SpanKind and StatusCode that are used.
const (
	otlpInternal, otlpClient = 1, 3
	otlpError                = 2
)

// otlp makes a service of each process. All spans belong to one trace.
func (t *tracer) otlp(j *journal.Journal, start time.Time) (all []otlpResource) {
	trace := j.Hash()[:32]
	stamp := func(at time.Duration) string { return strconv.FormatInt(start.Add(at).UnixNano(), 10) }
	id := func(n int) string { return fmt.Sprintf("%016x", n) }
	for process := range len(j.Processes) + 1 {
		scope := otlpScope{Spans: []otlpSpan{}}
		scope.Scope.Name = projectURL
		for i, s := range t.spans {
			if s.process != process {
				continue
			}
			one := otlpSpan{Trace: trace, ID: id(i + 1), Name: s.name, Kind: otlpInternal, Start: stamp(s.start), End: stamp(s.end)}
			if s.parent > 0 {
				one.Parent = id(s.parent)
			}
			if s.task > 0 {
				one.Kind = otlpClient
			}
			if s.failed {
				one.Status.Code = otlpError
			}
			for k := 0; k < len(s.attributes); k += 2 {
				if s.attributes[k+1] != "" {
					one.Attributes = append(one.Attributes, otlpAttribute{s.attributes[k], otlpValue{s.attributes[k+1]}})
				}
			}
			for _, m := range s.marks {
				one.Events = append(one.Events, otlpEvent{stamp(m.at), m.name})
			}
			scope.Spans = append(scope.Spans, one)
		}
		name := "fencepost"
		if process > 0 {
			name = j.ProcessName(process)
		}
		all = append(all, otlpResource{otlpAttributes{[]otlpAttribute{{"service.name", otlpValue{name}}}}, []otlpScope{scope}})
	}
	return all
}

// chromeEvent is one of Chrome's trace event format. Times are in microseconds.
type chromeEvent struct {
	Name     string            `json:"name"`
	Phase    string            `json:"ph"`
	Time     float64           `json:"ts"`
	Duration *float64          `json:"dur,omitempty"`
	Process  int               `json:"pid"`
	Thread   int               `json:"tid"`
	Category string            `json:"cat,omitempty"`
	ID       int               `json:"id,omitempty"`
	Scope    string            `json:"s,omitempty"`
	Args     map[string]string `json:"args,omitempty"` // encoded in the order of the keys
}

// chrome puts each task's commands on a thread. Other spans may overlap, so they are async events.
func (t *tracer) chrome(j *journal.Journal) (all []chromeEvent) {
	micros := func(d time.Duration) float64 { return float64(d) / 1000 }
	for process := range len(j.Processes) + 1 {
		name := "run"
		if process > 0 {
			name = j.ProcessName(process)
		}
		all = append(all, chromeEvent{Name: "process_name", Phase: "M", Process: process, Args: map[string]string{"name": name}})
	}
	for i, s := range t.spans {
		args := map[string]string{}
		for k := 0; k < len(s.attributes); k += 2 {
			args[s.attributes[k]] = s.attributes[k+1]
		}
		one := chromeEvent{Name: s.name, Phase: "X", Time: micros(s.start), Process: s.process, Thread: s.task, Args: args}
		if s.task > 0 {
			took := micros(s.end - s.start)
			one.Duration = &took
			all = append(all, one)
			continue
		}
		one.Phase, one.Category, one.ID = "b", "fencepost", i+1
		all = append(all, one)
		for _, m := range s.marks {
			all = append(all, chromeEvent{Name: m.name, Phase: "i", Time: micros(m.at), Process: s.process, Scope: "p"})
		}
		one.Phase, one.Time, one.Args = "e", micros(s.end), nil
		all = append(all, one)
	}
	return all
}
