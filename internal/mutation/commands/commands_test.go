package commands_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/mutation/commands"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func is(key string, value any) bson.D { return bson.D{{Key: key, Value: value}} }

func TestEveryFilterOfACommandHasMutants(t *testing.T) {
	expired := is("$expr", is("$lte", bson.A{"$lockedUntil", "$$NOW"}))
	batch := store.Command{Point: "end", Kind: store.Update, Collection: "p.history", Statements: []store.Statement{
		{Filter: is("_id", "a")}, {Filter: is("_id", "b")}, {Filter: expired, Multi: true},
	}}
	branches := is("$match", is("$or", bson.A{is("topic", "a"), is("unsettled", true)}))
	joined := store.Command{Point: "poll", Kind: store.Aggregate, Collection: "p.deliveries", Pipeline: []bson.D{
		is("$match", is("status", "pending")),
		is("$unionWith", slices.Concat(is("coll", "p.events"), is("pipeline", bson.A{branches}))),
	}}
	want := []string{
		"end update history {_id}: without _id",
		"end updateMany history {$lockedUntil}: without $lockedUntil",
		"end update history {_id}: skipped",
		"end update history {_id}: another Multi",
		"end update history {_id}: another Unordered",
		"poll match deliveries {status}: without status",
		"poll match events {topic}: without topic",
		"poll match events {unsettled}: without unsettled",
	}
	if got := slices.Concat(commands.Of(batch), commands.Of(joined)); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// The probe saves the runs of mutants that it does not call decisive. So it must not change a run,
// and those mutants must not either.
func TestOnlyADecisiveMutantChangesTheRun(t *testing.T) {
	load := scenarios.Workload{Replicas: 2, CloseAt: 3 * time.Minute, Topics: []scenarios.TopicLoad{{
		Events: 2, Do: scenarios.Work{FailFirst: 1},
	}}}
	plan := faults.Plan{Faults: []faults.Fault{{
		Kind: faults.LateCommand, Process: faults.AnyProcess, Point: string(protocol.AttemptFail),
		Position: faults.Before, Occurrence: 1, Span: 20 * time.Second,
	}}}
	hash := func(bug scenarios.Bug) string {
		run, err := load.Run(plan, 1, bug)
		if err != nil {
			t.Fatal(err)
		}
		return run.Journal.Hash()
	}
	healthy := hash(scenarios.Bug{})
	probe := commands.NewProbe(func(commands.Mutant) bool { return true })
	if hash(scenarios.Bug{Decorate: probe.Wrap, Arriving: probe.Arriving}) != healthy {
		t.Fatal("the probe changes the run")
	}
	changes := map[string]bool{}
	for m, decisive := range probe.Seen {
		if m.Kind == commands.SkipsWrite && !decisive {
			continue // the journal lacks the request, although that would have changed nothing
		}
		changes[m.String()] = hash(scenarios.Bug{Decorate: m.Plant}) != healthy
		if changes[m.String()] && !decisive {
			t.Errorf("%s changes the run, but is not decisive", m)
		}
	}
	for _, name := range []string{
		"attempt.fail findAndModify history {_id status lockToken}: without status",
		"attempt.fail in executor.complete: error lost",
		"attempt.retry insert history: skipped",
	} {
		if !changes[name] {
			t.Errorf("%s does not change the run", name)
		}
	}
}
