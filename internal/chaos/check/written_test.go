package check

// Written traces, and the tables that are made of them.

import (
	"encoding/json"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
)

const charge = "POST pay.example/charges"

// writes has the collection, the key and the fields of each command that a trace can name.
var writes = map[string]string{
	"publish": "jobs 1 status", "claim": "jobs 1 holder until attempts", "renew": "jobs 1 until", "note": "jobs 1 note",
	"tally": "jobs 1 attempts", "credit": "jobs 1 cents", "fail": "jobs 1 until error", "end": "jobs 1 status", "end-other": "jobs 2 status",
	"lock": "locks 1 holder", "unlock": "locks 1", "archive": "archive 1 attempts", "limit": "limits api calls",
	"restock": "stock widget free", "take": "stock widget free", "total": "stats all cents", "tick": "stats all seenAt", "count": "stats all cents",
}

// traceOf parses steps such as "a claim": a process, and what it does. "futile" or a time such as
// "90s" may follow. "pay" is a call.
func traceOf(text string) (trace history.Trace) {
	var at time.Duration
	for line := range strings.SplitSeq(text, ",") {
		words := strings.Fields(line)
		step := history.Step{Process: words[0], Name: words[1], Writes: true, Changes: !slices.Contains(words, "futile")}
		if given, err := time.ParseDuration(words[len(words)-1]); err == nil {
			at = given
		}
		at += time.Millisecond
		switch write := strings.Fields(writes[step.Name]); step.Name {
		case "fault":
			step = history.Step{Process: words[0], Kind: history.Injection}
		case "starts":
			step = history.Step{Process: words[0], Kind: history.HandlerStart}
		case "pay":
			step.Kind = history.Call
			step.Name = charge
		default:
			step.Collection, step.ID = write[0], write[1]
			step.Creates, step.Deletes = step.Name == "lock", step.Name == "unlock"
			id := history.RecordID{Source: write[0], Key: write[1]}
			if step.Changes {
				step.Changed = []history.Change{{RecordID: id, Fields: write[2:], Creates: step.Creates, Deletes: step.Deletes}}
			}
			if step.Name == "take" {
				step.Changed[0].Moves = map[string]int{"free": -1}
			}
		}
		step.At = at
		trace = append(trace, step)
	}
	return trace
}

// called returns the data of a run that makes a call every six minutes, such as `PUT /a {"n": 1}`.
func called(lines ...string) (data history.Data) {
	var ledger outbound.Ledger[bool]
	for i, line := range lines {
		words := strings.SplitN(line, " ", 3)
		call := outbound.HTTP("pay.example", httptest.NewRequest(words[0], words[1], nil), []byte(words[2]))
		call.UseUsualKey()
		call.At = call.At.Add(time.Duration(i) * 6 * time.Minute)
		relation, _ := ledger.Find(call)
		if relation.Match.HasEffect() {
			ledger.Add(call, true)
		}
		data.Relations = append(data.Relations, relation)
	}
	data.Calls = ledger.Records()
	return data
}

// runOf takes a trace, and what the run has left: calls, and documents such as `jobs {"_id": 1}`.
func runOf(trace string, left ...string) *history.Run {
	isDocument := func(line string) bool { return strings.Fields(line)[1][0] == '{' }
	run := &history.Run{Settled: true, Lease: time.Minute, Trace: traceOf("publisher publish, " + trace)}
	run.Data = called(slices.DeleteFunc(slices.Clone(left), isDocument)...)
	for _, line := range slices.DeleteFunc(slices.Clone(left), func(line string) bool { return !isDocument(line) }) {
		source, text, _ := strings.Cut(line, " ")
		var fields map[string]json.RawMessage
		if err := json.Unmarshal([]byte(text), &fields); err != nil {
			panic(err)
		}
		id := history.RecordID{Source: source, Key: strings.Trim(string(fields["_id"]), `"`)}
		record := history.Record{RecordID: id, Fields: map[string]string{}, IsOfLoad: true}
		for name, value := range fields {
			record.Fields[name] = string(value)
		}
		run.Data.Records = append(run.Data.Records, record)
	}
	return run
}

// job returns the document of a job that has ended, with further fields.
func job(fields string) string { return `jobs {"_id": 1, "status": "done"` + fields + `}` }

// evidenceOf returns a table without results. Its idle workers poll with "claim", and take the
// steps of the first trace, which may be empty.
func evidenceOf(t *testing.T, idle string, plain *history.Run, corrections ...string) *Evidence {
	t.Helper()
	var given queue.Corrections
	for _, text := range corrections {
		if err := given.Add(text); err != nil {
			t.Fatal(err)
		}
	}
	var traffic queue.Traffic
	for second := range time.Duration(10) {
		traffic.Note(queue.Poll{Name: "claim", Collection: "jobs"}, second*time.Second)
	}
	q := queue.RoutineOf([]*queue.Traffic{&traffic}, 10*time.Second, true).Describe("it polls jobs", given)
	if idle != "" {
		q = q.WithIdle(traceOf(idle))
	}
	runs := []*history.Run{plain, plain, plain}
	q, err := q.WithLife(runs, nil)
	if err != nil {
		t.Fatal(err)
	}
	return &Evidence{Queue: q, References: map[int]*Reference{1: NewReference(runs, nil, q)}, Known: &Known{}, IsPartial: true}
}

var (
	crash   = rows.Trial{Name: "crash", Experiment: rows.Experiment{Kind: faults.Crash, Races: true}}
	refusal = rows.Trial{Name: "error", Experiment: rows.Experiment{Kind: faults.Refuse, Races: true}}
	freeze  = rows.Trial{Name: "freeze", Experiment: rows.Experiment{Kind: faults.Freeze}}
)

func (e *Evidence) with(trial rows.Trial, runs ...*history.Run) *Evidence {
	for _, run := range runs {
		e.Results = append(e.Results, Result{Trial: trial, Run: run})
	}
	return e
}

// last judges a table, and returns its last row.
func (e *Evidence) last() Row {
	v := Judge(e)
	return v.Rows[len(v.Rows)-1]
}

func (r Row) names() string {
	var names []string
	for _, f := range r.Findings {
		names = append(names, f.Name())
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}
