package savedrun

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun/journalfile"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// A new field or kind of event must be added to internal/enginetest/savedrun/journalfile.
func TestAStoredJournalEncodesToTheSameLines(t *testing.T) {
	for _, scenario := range scenarios.All {
		run, err := scenario.Run(scenarios.Options{Seed: 1})
		if err != nil {
			t.Fatal(err)
		}
		saved := New(run)
		stored, err := saved.Stored()
		if err == nil {
			err = stored.Journal.Compare(run.Journal.Lines())
		}
		if err != nil {
			t.Errorf("%s: %v", scenario.Name, err)
		}
	}
}

// No scenario closes an engine from user code.
func TestAStoredJournalKeepsTheClosingOfAnEngine(t *testing.T) {
	closing := &journal.Closing{
		Engine: 2, Group: "billing", Topics: []string{"orders", "refunds"}, Tasks: []int{3, 4},
		Error: "context canceled", Abandoned: true,
	}
	for _, kind := range []journal.Kind{journal.EngineClosing, journal.EngineClosed} {
		written := journal.Journal{Processes: []string{"shop"}}
		written.Append(journal.Event{Step: 1, Kind: kind, Process: 1, Task: 5, Data: closing})
		decoder := journalfile.Decoder{Format: 3}
		if err := decoder.Add(written.Lines()[0]); err != nil {
			t.Fatal(err)
		}
		if got := decoder.Journal.Events[0]; !reflect.DeepEqual(got, written.Events[0]) {
			t.Errorf("%s: got %+v, want %+v", kind, got.Data, closing)
		}
	}
}

const savedPlan = "fencepost-replay 4\nworkload {\"Replicas\":2}\nseed 7\n" +
	"fault stall process=any point=attempt.claim position=before occurrence=1 span=5s\n"

func TestAnEditedPlanIsReadOrRefusedAtItsLine(t *testing.T) {
	for _, c := range []struct{ from, to, refusal string }{
		{"fencepost", "\ufeff# why\n\nfencepost", ""},
		{"\n", " # why\r\n\r\n  ", ""},
		{" ", "\t", ""},
		{"5s", "5 s", "line 4: "},
		{"seed 7", "seed 7\nseed 8", "line 4: seed is given twice"},
		{":2", ":100000000", "line 2: scenarios: workload: Replicas is 100000000; the limit is 1000"},
		{":2", `:"two"`, "Replicas cannot be this string"},
	} {
		var got strings.Builder
		saved, err := Read(strings.NewReader(strings.ReplaceAll(savedPlan, c.from, c.to)))
		if err == nil {
			err = saved.Write(&got)
		}
		if c.refusal == "" && got.String() != savedPlan || !strings.Contains(fmt.Sprint(err), c.refusal) {
			t.Errorf("%q: got %q, %v", c.to, &got, err)
		}
	}
}

func FuzzReadReplay(f *testing.F) {
	const event = `{"step":1,"kind":"wrote","process":"a","document":{"a":{"$binary":{"hex":"00","subType":"00"}}}}`
	f.Add(savedPlan + "hash 0\njournal\n" + event)
	f.Add("fencepost-replay 2\nworkload {}\nseed 1\nhash 0\njournal\n" + `{"step":1,"kind":"fault-struck"}`)
	f.Fuzz(func(t *testing.T, text string) {
		saved, err := Read(strings.NewReader(text))
		if err == nil {
			_, err = saved.Stored()
		}
		if err != nil && !errors.Is(err, ErrInvalid) {
			t.Error(err)
		}
	})
}

func TestASavedRunNamesItsStalledProcesses(t *testing.T) {
	w := scenarios.Workload{Replicas: 2, Topics: []scenarios.TopicLoad{{Events: 20, Pause: time.Second}}}
	run, err := w.Run(faults.Plan{Schedule: faults.Slow}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := New(run).Write(&file); err != nil {
		t.Fatal(err)
	}
	saved, err := Read(&file)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := saved.Stored()
	if err != nil {
		t.Fatal(err)
	}
	if got, want := stalledIn(stored.Journal), stalledIn(run.Journal); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestARunThatIsTooLargeToReadIsSavedWithoutItsJournal(t *testing.T) {
	run, err := scenarios.Workload{}.Run(faults.Plan{Schedule: faults.Seeded}, 7, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	var whole, file bytes.Buffer
	if err := New(run).Write(&whole); err != nil {
		t.Fatal(err)
	}
	limit := whole.Len() - 1
	if err := New(run).write(&file, textfile.Limit(limit)); err != nil {
		t.Fatal(err)
	}
	if file.Len() > limit || !strings.Contains(file.String(), "# the journal is left out") {
		t.Fatalf("got %d bytes, want at most %d and a comment", file.Len(), limit)
	}
	saved, err := Read(&file)
	if err != nil {
		t.Fatal(err)
	}
	again, err := saved.Again(scenarios.Bug{})
	if err != nil || again.Journal.Hash() != run.Journal.Hash() {
		t.Errorf("the file does not repeat the run: %v", err)
	}
}

func TestThePlanOfASavedRunHasTheLimitOfAnyPlan(t *testing.T) {
	line := "crash process=" + strings.Repeat("x", 1<<20) + " point=process.start\n"
	_, err := Read(strings.NewReader("fencepost-replay 3\nseed 1\n" + strings.Repeat(line, 16)))
	if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "line 18: the plan exceeds the limit of 16 MiB") {
		t.Errorf("got %.200v", err)
	}
}

func TestAnErrorQuotesOnlyAPartOfALongLine(t *testing.T) {
	long := strings.Repeat("x", 200_000)
	for _, line := range []string{"fault " + long, "variant " + long, "guard " + long, `workload {"` + long + `":1}`} {
		_, err := Read(strings.NewReader("fencepost-replay 3\nseed 1\n" + line))
		if err == nil || len(err.Error()) > 2000 || !strings.Contains(err.Error(), "line 3") {
			t.Errorf("%.20s: got %.2100v", line, err)
		}
	}
}

func TestAJournalOfShortLinesIsRefusedAtItsLimit(t *testing.T) {
	r := reader{}
	r.lines.Count = journalfile.MaxEvents
	if err := r.readEvent([]byte("{}")); err == nil || !strings.Contains(err.Error(), "limit") {
		t.Errorf("got %v", err)
	}
}

func TestReplayFilesRoundTrip(t *testing.T) {
	run, err := scenarios.All[0].Run(scenarios.Options{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	recorded := New(run)
	recorded.Build, recorded.Mutant, recorded.Violation = "0a1b", "one-timer", "I1"
	var file bytes.Buffer
	if err := recorded.Write(&file); err != nil {
		t.Fatal(err)
	}
	text := file.String()
	read, err := Read(&file)
	if err != nil {
		t.Fatal(err)
	}
	var again bytes.Buffer
	if err := read.Write(&again); err != nil {
		t.Fatal(err)
	}
	if again.String() != text {
		t.Error("writing what was read gives another file")
	}
	if _, err := read.Again(scenarios.Bug{}); err != nil {
		t.Error(err)
	}
}

func TestBrokenReplayFilesAreRefusedWithTheLine(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"", "cut short"},
		{"something else\n", `"something else"`},
		{"fencepost-replay 5\nworkload {}\n", "Another version of Fencepost"},
		{"fencepost-replay 3\nseed x\njournal\n{}\n", "line 2"},
		{"fencepost-replay 3\nvariant often\njournal\n{}\n", "line 2"},
		{"fencepost-replay 3\nscenario no-faults\nfault explode\njournal\n{}\n", "explode"},
		{"fencepost-replay 3\nscenario no-faults\njournal\n", "cut short"},
		{"fencepost-replay 3\nscenario no-faults\nseed 1\nhash ab\njournal\n{}\n", "cut short"},
	} {
		_, err := Read(strings.NewReader(c.text))
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("Read(%q) = %v; want %q", c.text, err, c.want)
		}
	}
}

func TestOnlyOlderFormatsHaveDataInComments(t *testing.T) {
	const rest = "\n# build 0a1b\n# mutant one-timer\n# mutant of the week\nworkload {}\nseed 1\n"
	for version, want := range map[string]string{"3": "0a1b one-timer", "4": " "} {
		saved, err := Read(strings.NewReader("fencepost-replay " + version + rest))
		if err != nil || saved.Build+" "+saved.Mutant != want {
			t.Errorf("format %s: got %+v, %v", version, saved, err)
		}
	}
}

func TestFormat3NamesStalledProcessesInComments(t *testing.T) {
	const event = `{"step":7,"kind":"advanced","span":5,"ready":1}`
	var lines journalfile.Lines
	lines.Add([]byte(event))
	saved, err := Read(strings.NewReader("fencepost-replay 3\nworkload {}\nseed 1\n" +
		"# stalled at step 7: \"worker-2\"\nhash " + lines.Close() + "\njournal\n" + event))
	if err != nil {
		t.Fatal(err)
	}
	run, err := saved.Stored()
	if err != nil {
		t.Fatal(err)
	}
	if got := stalledIn(run.Journal); !slices.Equal(got, []string{"7 worker-2"}) {
		t.Errorf("got %q", got)
	}
}

// stalledIn lists the stalled processes of a run, each after the step of its stall.
func stalledIn(j *journal.Journal) (all []string) {
	for _, event := range j.Events {
		if advance, ok := event.Data.(*journal.Advance); ok {
			for _, name := range advance.Stalled {
				all = append(all, fmt.Sprint(event.Step, " ", name))
			}
		}
	}
	return all
}
