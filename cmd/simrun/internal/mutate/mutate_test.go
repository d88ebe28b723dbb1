//go:build fencepost_integration

package mutate

import (
	"encoding/json"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// mutate returns the result of each mutant, by name.
func mutate(t *testing.T, options Options) map[string]mutantResult {
	t.Helper()
	result, err := Run(t.Context(), options, io.Discard)
	if err != nil || len(result.Failing) > 0 {
		t.Fatal(result, err)
	}
	all := map[string]mutantResult{}
	for _, one := range result.Mutants {
		all[one.Name] = one
	}
	if len(all) != result.Tried || result.Found+result.Unbuilt == 0 {
		t.Errorf("the sums are wrong: %+v", result)
	}
	return all
}

func TestMutantsInTheEngineAreKilledByCoveringRuns(t *testing.T) {
	long.Only(t)
	t.Parallel()
	allTrials = func(drawn int) (some []trials.Trial) {
		for i, trial := range trials.All(drawn) {
			if i%40 == 0 {
				some = append(some, trial)
			}
		}
		return some
	}
	all := mutate(t, Options{
		Only: "lease Manager.ReleaseOrRetry: ", Runs: 1, Budget: 2 * time.Second,
		Packages: []string{"../../../../engine/internal/lease"},
	})
	given := 0
	for name, one := range all {
		if one.Reached == 0 {
			t.Errorf("%s: no run reaches it", name)
		}
		if strings.Contains(name, ": skip release(") {
			if given++; one.Reached < 25 || one.Found == "" || one.By == "" {
				t.Errorf("that no lease is given back was not found: %+v", one)
			}
		}
	}
	if len(all) < 2 || given != 1 {
		t.Errorf("%d mutants; %d give no lease back", len(all), given)
	}
}

// userModule is a user's module.
var userModule = map[string]string{
	"go.mod": "module example.com/yours\n\ngo 1.26\n",
	"queue/queue.go": `package queue

type Queue struct{ waiting []int; marked bool }

func (q *Queue) Mark() { q.marked = true }

func (q *Queue) Push(v int) { q.waiting = append(q.waiting, v) }

func (q *Queue) Wait() {
	for len(q.waiting) > 1 {
		q.waiting = q.waiting[1:]
	}
}

func (q *Queue) Clear() { q.waiting = nil }
`,
	"queue/queue_test.go": `package queue

import "testing"

func TestGolden(t *testing.T) {
	q := Queue{}
	q.Mark()
	if q.Push(1); len(q.waiting) != 1 || !q.marked {
		t.Fatal("the output changed; rerun with -update")
	}
}

func TestWait(t *testing.T) {
	q := Queue{}
	q.Push(1)
	q.Push(2)
	if q.Wait(); len(q.waiting) != 1 {
		t.Fatal(q.waiting)
	}
}
`,
}

func enterModule(t *testing.T, files map[string]string) {
	folder := t.TempDir()
	for name, text := range files {
		path := filepath.Join(folder, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(folder)
}

func TestMutantsInOtherModulesAreKilledByTheirTests(t *testing.T) {
	enterModule(t, userModule)
	// The budget is how long the endless loop runs, and how long the machine may pause the others.
	all := mutate(t, Options{Only: "queue/queue.go", Budget: 5 * time.Second, Packages: []string{"./queue"}})
	if one := all["queue Queue.Mark: skip q.marked = true"]; one.KilledBy != byGolden {
		t.Errorf("only a golden file notices %+v", one)
	}
	for name, want := range map[string]struct {
		found, by string
		reached   int
	}{
		"queue Queue.Push: skip q.waiting = append(q.waiting, v)": {"a test fails", "TestWait", 2},
		"queue Queue.Wait: skip q.waiting = q.waiting[1:]":        {"the tests do not end", "a limit of time", 1},
		"queue Queue.Wait: >= for >: len(q.waiting) > 1":          {"a test fails", "TestWait", 1},
		"queue Queue.Clear: skip q.waiting = nil":                 {"", "", 0},
	} {
		if one := all[name]; one.Name == "" || one.Found != want.found || one.By != want.by || one.Reached != want.reached {
			t.Errorf("%s: %+v; want %+v", name, one, want)
		}
	}
}

func TestATestThatCallsSimtestMainKillsMutants(t *testing.T) {
	long.Only(t)
	root, _ := filepath.Abs("../../../..")
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("testdata/simulated")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(folder)
	const script = `cp "$0/go.mod" "$0/go.sum" . &&
		go mod edit -module example.com/yours -require "$1@v0.0.0" -replace "$1=$0"`
	setup := exec.Command("sh", "-c", script, root, strings.TrimSuffix(module, "/"))
	if out, err := setup.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	all := mutate(t, Options{Budget: time.Minute, Packages: []string{"./pay"}})
	if one := all["pay Charge: skip charge()"]; one.By != "TestCharges" {
		t.Errorf("the mutant survived: %+v", all)
	}
}

func TestEquivalentListHasNoStaleEntries(t *testing.T) {
	text, err := os.ReadFile("../../../../" + equivalents)
	if err != nil {
		t.Fatal(err)
	}
	list, err := mutation.ParseEquivalents(string(text))
	if err != nil {
		t.Fatal(err)
	}
	var packages []string
	for _, one := range list {
		folder, _, _ := strings.Cut(one.Name, " ")
		packages = append(packages, module+folder)
	}
	slices.Sort(packages)
	source, err := operators.Read("../../../..", slices.Compact(packages)...)
	if err != nil {
		t.Fatal(err)
	}
	_, stale := source.Exclude(list)
	for _, one := range stale {
		t.Errorf("%s has %q, which is no mutant any more: take it out, or name what has taken its place", equivalents, one.Name)
	}
}

func TestKillsAreSplitAndVetIsNotCounted(t *testing.T) {
	s := Score{Mutants: []mutantResult{
		{Name: "vetted"}, {Name: "survivor"},
		{Result: trials.Result{Found: "I1 no-loss"}},
		{Result: trials.Result{Found: "a test fails"}, ByTests: true},
		{Result: trials.Result{Found: goldenDiffers}, ByTests: true},
	}}
	s.dropUnbuilt([]operators.Mutant{{Mutation: rewrite.Mutation{Name: "vetted"}}}, nil)
	s.sum()
	want := map[killer]int{byInvariant: 1, bySimulated: 0, byTest: 1, byGolden: 1}
	if s.Found != 3 || s.Tried != 4 || s.Unbuilt != 1 || !maps.Equal(s.Kills, want) {
		t.Error(&s)
	}
}

func TestReleasedJSONFields(t *testing.T) {
	const released = `{"found":1,"byTests":1,"tried":1,"percent":100,"medianSeconds":1,"equivalent":0,
		"unbuilt":0,"failing":[],"interrupted":true,"mistakes":[{"name":"","kind":"","file":"",
		"line":1,"found":"","by":"","tests":1,"byTests":true}]}`
	decoder := json.NewDecoder(strings.NewReader(released))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&Score{}); err != nil {
		t.Error(err)
	}
}

func TestInternalPackagesAreTestedThroughTheirOwner(t *testing.T) {
	enterModule(t, map[string]string{
		"go.mod":                        "module example.com/yours\n\ngo 1.26\n",
		"shop/internal/sum/sum.go":      "package sum\n\nfunc Add(total *int, n int) { *total += n }\n",
		"shop/internal/sum/sum_test.go": "package sum\n\nimport \"testing\"\n\nfunc TestZero(t *testing.T) { Add(new(0), 0) }\n",
		"shop/shop.go":                  "package shop\n\nimport \"example.com/yours/shop/internal/sum\"\n\nvar Add = sum.Add\n",
		"shop/shop_test.go": `package shop

import "testing"

func TestTotal(t *testing.T) {
	total := 1
	if Add(&total, 2); total != 3 {
		t.Fatal(total)
	}
}
`,
	})
	all := mutate(t, Options{Budget: time.Minute, Packages: []string{"./shop/internal/sum"}})
	if one := all["shop/internal/sum Add: skip *total += n"]; one.By != "TestTotal" {
		t.Errorf("want a kill by TestTotal, got %+v", all)
	}
}
