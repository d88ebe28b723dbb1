package queue

import (
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// describeRelayed learns from steps such as "claim -wait +active ~Job": a name, and the sources in
// which it deletes, creates and updates a record. A source in capitals has rows, and any other has
// elements. The first step is the publisher's, "call" is a call, and idle workers send "claim".
func describeRelayed(t *testing.T, life string) *Description {
	t.Helper()
	var trace history.Trace
	for line := range strings.SplitSeq(life, ",") {
		words := strings.Fields(line)
		step := history.Step{Process: "worker", Name: words[0], Request: words[0], Writes: true, Changes: true}
		if len(trace) == 0 {
			step.Process = history.Publisher
		}
		if step.Name == "call" {
			step.Kind = history.Call
			step.Request = ""
		}
		for _, word := range words[1:] {
			step.Changed = append(step.Changed, history.Change{
				RecordID: history.RecordID{Source: word[1:], Key: "1"}, Creates: word[0] == '+', Deletes: word[0] == '-',
				IsElement: word == strings.ToLower(word),
			})
		}
		trace = append(trace, step)
	}
	idle := Routine{Poll{Name: "claim", Collection: "a store"}: {count: 1, waits: true}}
	d, err := idle.Describe("it polls", Corrections{}).WithLife([]*history.Run{{Trace: trace}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func TestOnlyWhatTakesAJobIsLeftOutAsTheQueues(t *testing.T) {
	for _, c := range []struct{ name, life, leftOut, handler, finish string }{
		{"lists and a hash", "add +wait +Job, claim -wait +active ~Job, call, end -active ~Job +done", "active wait", "call", "end"},
		{"an end with data", "add +Jobs +Orders, claim ~Jobs, begin ~Orders, call, end ~Jobs ~Orders +Ledger", "", "begin", "end"},
		{"no other effect", "add +Jobs, claim ~Jobs, end -Jobs +Ledger", "", "end", "end"},
		{"a call after the end", "add +wait, claim -wait +active, end -active +ledger, call", "active wait", "call", ""},
		{"a lock held by a transaction", "add +Jobs, call, commit -Jobs +Ledger", "", "call", "commit"},
		{"no claim", "add +Jobs, book +Ledger, end ~Jobs", "", "book", "end"},
		{"no claim, and data in the first step", "add +Jobs +Orders, book ~Orders +Ledger, call, end ~Jobs ~Orders", "", "call", "end"},
		{"one script", "add +wait +total, claim -wait ~total +ledger", "wait", "", ""},
		{"an early acknowledgement", "add +wait, claim -wait, hold +Held, ack -Held, call, book +ledger", "wait", "call", ""},
		{"a registry", "add +wait +Job, claim -wait +next, enter +Run ~Job, start -next ~Job, call, end -Run ~Job", "Run next wait", "call", "end"},
		{"a lock of the handler", "add +Jobs, claim ~Jobs, lock +mutex ~stock, call, unlock -mutex, end -Jobs", "", "call", "end"},
	} {
		d := describeRelayed(t, c.life)
		got := []string{strings.Join(d.LeftOut(), " "), strings.Join(d.Starts, " "), d.Finish}
		if want := []string{c.leftOut, c.handler, c.finish}; !d.IsRelayed || !slices.Equal(got, want) {
			t.Errorf("%s: want %q left out, as the handler and as the end; got %q", c.name, want, got)
		}
	}
}

func TestARegisterOfClientsThatNoJobWritesIsTheQueues(t *testing.T) {
	d := describeRelayed(t, "add +Jobs +Orders +Clients, claim ~Jobs, pay ~Orders, end -Jobs")
	idle := history.Step{Name: "timer"}
	for _, source := range []string{"Clients", "Orders"} {
		idle.Changed = append(idle.Changed, history.Change{RecordID: history.RecordID{Source: source}})
	}
	published := history.Step{Process: history.Publisher, Request: "add", Changes: true, Changed: slices.Concat(idle.Changed, d.Life[0].Changed)}
	run := &history.Run{Trace: append(history.Trace{published}, d.Life...)}
	d, err := d.WithIdle(history.Trace{idle}).WithLife([]*history.Run{run}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := d.LeftOut(); !slices.Equal(got, []string{"Clients"}) {
		t.Errorf("want only the register left out, got %q", got)
	}
}

func TestWhatAClaimAddsForGoodMayBeTheServicesData(t *testing.T) {
	for life, want := range map[string]string{
		"add +Jobs, claim ~Jobs +Held, call, end ~Jobs":                           "Held",
		"add +Jobs, claim ~Jobs +Held, call, end ~Jobs ~Held":                     "Held",
		"add +wait, claim -wait +active ~taken, call, end -active":                "taken",
		"add +Jobs, claim ~Jobs ~Lock, call, end ~Jobs ~Lock":                     "",
		"add +wait +events, claim -wait +active +events, call, end -active +done": "",
	} {
		if got := strings.Join(describeRelayed(t, life).Tallies, " "); got != want {
			t.Errorf("%s: want %q, got %q", life, want, got)
		}
	}
}

func TestAWorkerThatTakesAJobWithItsFirstRequestIsReady(t *testing.T) {
	d := describeRelayed(t, "add +Jobs, claim ~Jobs, call, end ~Jobs")
	d.Life[0].Name = "update Jobs (holder)" // a request is named by its changes
	var traffic Traffic
	first := Poll{Name: "claim", Collection: "a store"}
	traffic.Note(first, 0)
	if traffic.IsPolling(d) {
		t.Error("one request without an effect is taken for polling")
	}
	if traffic.NoteChange(first); !traffic.IsPolling(d) {
		t.Error("a worker that has a job is not ready")
	}
}
