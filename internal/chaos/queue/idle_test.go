package queue

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

func TestAStepIsBackgroundByItsNameAndItsRecords(t *testing.T) {
	write := func(name, source, key, shape string) history.Step {
		c := history.Change{RecordID: history.RecordID{Source: source, Key: key}, Fields: []string{"at"}, Creates: shape != "", Shape: shape}
		return history.Step{Process: "worker-1", Name: name, Collection: source, ID: key, Writes: true, Changes: true, Changed: []history.Change{c}}
	}
	q, err := describe(t, "update jobs take, insert ledger, update jobs done")
	if err != nil {
		t.Fatal(err)
	}
	load := q.WithIdle(history.Trace{
		write("update jobs take", "jobs", "nightly", ""), write("insert locks", "locks", "nightly", "lock"),
		write("insert mails", "mails", "a", "digest"), write("update stats", "stats", "workers", ""),
	}).NewLoad(nil)
	published := write("insert jobs", "jobs", "7", "job")
	published.Process = history.Publisher
	load.Label(history.Publisher, &published)
	ofCents := write("update stats (cents)", "stats", "workers", "")
	ofCents.Changed[0].Fields = []string{"cents"}
	for _, c := range []struct {
		step         history.Step
		isBackground bool
	}{
		{write("update jobs take", "jobs", "7", ""), false},
		{write("update jobs take", "jobs", "nightly", ""), true},
		{write("update jobs take", "jobs", "another ID in this database", ""), true},
		{write("update jobs fail", "jobs", "nightly", ""), true},
		{write("update jobs fail", "jobs", "7", ""), false},
		{write("insert locks", "locks", "nightly", "lock"), true},
		{write("insert locks", "locks", "7", "lock"), false},
		{write("insert mails", "mails", "b", "digest"), true},
		{write("insert mails", "mails", "c", "receipt"), false},
		{write("update stats", "stats", "workers", ""), true},
		{write("update stats (-at)", "stats", "workers", ""), true},
		{ofCents, false},
	} {
		if load.Label("worker-1", &c.step); c.step.IsBackground != c.isBackground {
			t.Errorf("%s of %s: want background %v", c.step.Name, c.step.ID, c.isBackground)
		}
	}
}

func TestAPublisherMayRunTheTimersOfIdleWorkers(t *testing.T) {
	update := func(process, field string) history.Step {
		change := history.Change{RecordID: history.RecordID{Source: "version", Key: "1"}, Fields: []string{field}}
		return history.Step{Process: process, Name: "update version", Changes: true, Changed: []history.Change{change}}
	}
	load := Description{}.WithIdle(history.Trace{update("worker", "sweptAt")}).NewLoad(nil)
	for field, want := range map[string]bool{"sweptAt": true, "balance": false} {
		step := update(history.Publisher, field)
		if load.Label(history.Publisher, &step); step.IsBackground != want {
			t.Errorf("its write to %s is background: got %v", field, step.IsBackground)
		}
	}
}
