package queue

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// runOf parses the steps of a worker such as "update jobs a": a verb, a collection and a name. Each
// has an effect, and a job is published first.
func runOf(text string) *history.Run {
	run := &history.Run{Trace: history.Trace{
		{Process: history.Publisher, Name: "insert jobs", Collection: "jobs", Writes: true, Changes: true, Creates: true},
	}}
	for name := range strings.SplitSeq(text, ", ") {
		words := strings.Fields(name)
		run.Trace = append(run.Trace, history.Step{
			Process: "worker-1", Name: name, Collection: words[1], Writes: true, Changes: true,
			Creates: words[0] == "insert", Deletes: words[0] == "delete",
		})
	}
	return run
}

func describe(t *testing.T, steps string, corrections ...string) (*Description, error) {
	t.Helper()
	var given Corrections
	for _, text := range corrections {
		if err := given.Add(text); err != nil {
			t.Fatal(err)
		}
	}
	routine := Routine{{Name: "find jobs", Collection: "jobs"}: {count: 5, last: time.Second}}
	return routine.Describe("it polls jobs", given).WithLife([]*history.Run{runOf(steps)}, nil)
}

func TestADescriptionIsProposedAndCanBeCorrected(t *testing.T) {
	const plain = "update jobs take, insert ledger, update jobs done"
	for _, c := range []struct {
		steps       string
		corrections []string
		want        string // the locks, the claim, the handler and the end
	}{
		{plain, nil, "[] [update jobs take] [insert ledger] [update jobs done]"},
		{"insert ledger, update jobs done", nil, "[] [] [insert ledger] [update jobs done]"},
		{"insert locks, insert ledger, update jobs done, delete locks", nil, "[locks] [insert locks] [insert ledger] [update jobs done delete locks]"},
		{"update locks a, insert ledger, delete jobs, update locks b", nil, "[locks] [update locks a] [insert ledger] [delete jobs update locks b]"},
		{"update jobs take, insert ledger, insert mails, update ledger, update jobs done", nil, "[] [update jobs take] [insert ledger] [update jobs done]"},

		{plain, []string{"claim="}, "[] [] [insert ledger] [update jobs done]"},
		{"update jobs take, update jobs pay, update jobs done", []string{"handler=update jobs pay"}, "[] [update jobs take] [update jobs pay] [update jobs done]"},
		{"update leases, insert ledger, update jobs done", []string{"locks=leases"}, "[leases] [update leases] [insert ledger] [update jobs done]"},
		{plain + ", update jobs log", []string{"end=update jobs log"}, "[] [update jobs take] [insert ledger] [update jobs log]"},
	} {
		d, err := describe(t, c.steps, c.corrections...)
		if got := fmt.Sprint(d.Locks, d.Claims, d.Starts, d.Ends); got != c.want || err != nil {
			t.Errorf("%s with %q: want %s, got %s, %v", c.steps, c.corrections, c.want, got, err)
		}
	}
}

func TestAMisspeltCorrectionIsRefusedWithWhatTheWorkersDo(t *testing.T) {
	for correction, want := range map[string]string{"claim=update job take": `"update jobs take"`, "locks=lock": `"ledger"`} {
		_, err := describe(t, "update jobs take, insert ledger", correction)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want an error with %s, got %v", correction, want, err)
		}
	}
	for _, text := range []string{"lease=soon", "lease=-1s", "claim", "claims=a"} {
		if new(Corrections).Add(text) == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}

func TestAPrintedDescriptionDescribesTheSameQueue(t *testing.T) {
	const steps = "insert locks, update jobs (a,b), insert ledger, update jobs done, delete locks"
	proposed, _ := describe(t, steps)
	printed := proposed.WithLease(5 * time.Minute).YAML([]string{"jobs.attempt"})
	var file struct {
		Describe struct {
			Lease string
			Lists map[string][]string `yaml:",inline"`
		}
	}
	if err := yaml.Unmarshal([]byte(printed), &file); err != nil {
		t.Fatal(err)
	}
	corrections := []string{"lease=" + file.Describe.Lease}
	for key, values := range file.Describe.Lists {
		for _, value := range append(values, "") {
			corrections = append(corrections, key+"="+value)
		}
	}
	given, err := describe(t, steps, corrections...)
	if again := given.WithLease(0).YAML(nil); again != printed || err != nil {
		t.Errorf("want\n%s\ngot %v\n%s", printed, err, again)
	}
}

func TestAWorkerHasStoppedPollingIfOneOfItsPollsIsOverdue(t *testing.T) {
	dispatch, sweep := Poll{"distinct jobs", "jobs"}, Poll{"update jobs", "jobs"}
	var traffic Traffic
	var now time.Duration
	send := func(polls ...Poll) {
		for range 10 {
			now += time.Second
			for _, poll := range polls {
				traffic.Note(poll, now)
			}
		}
	}
	send(dispatch, sweep)
	d := RoutineOf([]*Traffic{&traffic}, now, true).Describe("it polls jobs", Corrections{})
	if traffic.HasStoppedPolling(d, now+time.Second) {
		t.Error("a worker between two polls has stopped")
	}
	send(sweep)
	if !traffic.HasStoppedPolling(d, now) {
		t.Error("a worker that only sweeps still polls")
	}
}
