package runner

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
)

// toy is a world that loses a job if all processes of one of its ways crash. It is also a search
// that tries one plan.
type toy struct {
	ways     [][]string
	tries    faults.Plan
	searches int
}

var lost = finding.Violation{Property: "no job is lost", What: "a job is lost"}

func crashes(processes ...string) (plan faults.Plan) {
	for _, process := range processes {
		plan.Faults = append(plan.Faults, faults.Fault{
			Kind: faults.Crash, Process: process, Point: "driver.insert", Position: faults.Before, Occurrence: 1,
		})
	}
	return plan
}

func (s *toy) Run(plan faults.Plan, seed uint64, _ world.Hooks) (*finding.Outcome, error) {
	outcome := &finding.Outcome{Plan: plan, Seed: seed, Journal: &journal.Journal{}}
	var crashed []string
	for _, fault := range plan.Faults {
		crashed = append(crashed, fault.Process)
	}
	if slices.ContainsFunc(s.ways, func(way []string) bool { return isSubset(way, crashed) }) {
		outcome.Violations = []finding.Violation{lost}
	}
	return outcome, nil
}

func (s *toy) failures(plan faults.Plan) []finding.Failure {
	outcome, _ := s.Run(plan, 1, world.Hooks{})
	if len(outcome.Violations) == 0 {
		return nil
	}
	return []finding.Failure{{Subject: s, Outcome: outcome, Violation: lost}}
}

func (s *toy) Try(trial search.Trial) (Attempt, error) {
	return Attempt{Failures: s.failures(trial.Plan)}, nil
}

func (s *toy) Find() ([]finding.Failure, error) {
	s.searches++
	return s.failures(s.tries), nil
}

func TestAFailureIsShrunkExplainedAndKeptAndThenRunsFirst(t *testing.T) {
	root := t.TempDir()
	subject := &toy{ways: [][]string{{"b"}}, tries: crashes("a", "b", "c")}
	r := &Runner{
		Search:       subject,
		Plans:        Folder{Test: "TestToy", roots: []string{root}},
		ShrinkBudget: func() time.Duration { return time.Hour },
	}
	r.Keep = r.Plans
	first, err := r.Run()
	if err != nil || len(first.Records) != 1 {
		t.Fatal(first, err)
	}
	record := first.Records[0]
	if got := record.Plan; got != crashes("b").String() || record.Unfinished {
		t.Errorf("it was shrunk to %q", got)
	}
	if record.Cause.Title != "crash at driver.insert" {
		t.Errorf("its cause is %q", record.Cause.Title)
	}

	second, err := r.Run()
	if err != nil || second.Searched || len(second.Records) != 1 || second.Records[0].From.Path != record.Kept {
		t.Errorf("the kept plan %s did not fail first: %+v, %v", record.Kept, second, err)
	}

	subject.ways = nil
	fixed, err := r.Run()
	if err != nil || len(fixed.Records) != 0 || len(fixed.Plans) != 1 || subject.searches != 2 {
		t.Errorf("after the fix: %+v, %v, in search %d", fixed, err, subject.searches)
	}
}

func TestAPlanThatShrinkingHasNotFinishedSaysSo(t *testing.T) {
	subject := &toy{ways: [][]string{{"b"}}, tries: crashes("a", "b")}
	r := &Runner{Search: subject, SkipKept: true, ShrinkBudget: func() time.Duration { return 0 }}
	if result, err := r.Run(); err != nil || !result.Records[0].Unfinished {
		t.Error(result, err)
	}
}

func TestOnlyWhatCountsIsKeptAndAGivenPlanStaysAsItIs(t *testing.T) {
	subject := &toy{ways: [][]string{{"b"}}, tries: crashes("a", "b")}
	r := &Runner{
		Search:       subject,
		Given:        true,
		Plans:        Folder{Test: "TestToy", roots: []string{t.TempDir()}},
		ShrinkBudget: func() time.Duration { return time.Hour },
		Counts:       func(*finding.Failure) bool { return false },
	}
	r.Keep = r.Plans
	result, err := r.Run()
	if err != nil || result.Records[0].Kept != "" || len(result.Records[0].Portable.Faults) != 2 {
		t.Error(result, err)
	}
}

func TestPlansAreSavedInThePackageWhateverTheWorkingDirectoryIs(t *testing.T) {
	here, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := t.TempDir()
	t.Chdir(elsewhere)
	if got := FolderOf("TestToy").roots; !slices.Equal(got, []string{here, elsewhere}) {
		t.Errorf("the folders are %q", got)
	}
}

func TestEveryTestNameGetsItsOwnFolder(t *testing.T) {
	long, seen := strings.Repeat("x", 300), map[string]bool{}
	for _, test := range []string{"T", "T/заказ", "T/оплата", "T/1+1", "T/1*1", long + "a", long + "b"} {
		name := FileName(test)
		if seen[name] || len(name) > 200 || unsafeCharacters.MatchString(name) {
			t.Errorf("%s: folder %s", test, name)
		}
		seen[name] = true
	}
}

func folderWith(t *testing.T, test string, files fstest.MapFS) Folder {
	t.Helper()
	root := t.TempDir()
	if err := os.CopyFS(filepath.Join(root, keptFolder, "TestKept"), files); err != nil {
		t.Fatal(err)
	}
	return Folder{Test: test, roots: []string{root}}
}

func TestKeptPlansOfAnyReleaseAndEditorAreRead(t *testing.T) {
	const rest = " point=driver.insert position=before occurrence=1 span=1s\n"
	const want = `fault crash process="worker 1"` + rest
	plans, err := folderWith(t, "TestKept/заказ", fstest.MapFS{
		"released.txt": {Data: []byte("# it died\nsecond line\nseed 7\nfault crash process=worker 1" + rest)},
		"edited.txt":   {Data: []byte("\ufeff\r\n seed\t7 # why\r\n\r\n" + want)},
		"parents.txt":  {Data: []byte("# test: TestKept\nseed 1\n")},
		".DS_Store":    {},
		"README.md":    {Data: []byte("Plans.")},
	}).Read()
	if err != nil || len(plans) != 2 {
		t.Fatalf("got %v, %v", plans, err)
	}
	for _, plan := range plans {
		if plan.Plan.String() != want || plan.Seed != 7 {
			t.Errorf("%s: seed %d, plan %s", plan.Path, plan.Seed, plan.Plan)
		}
	}
}

func TestABrokenKeptPlanIsAnErrorThatNamesItsLine(t *testing.T) {
	folder := folderWith(t, "TestKept", fstest.MapFS{"a.txt": {Data: []byte("# why\nseed 1\nnonsense\n")}})
	_, err := (&Runner{Search: &toy{}, Plans: folder}).Run()
	if _, ok := errors.AsType[*PlanError](err); !ok || !strings.Contains(err.Error(), "a.txt: line 3: ") {
		t.Error(err)
	}
}

func filterOf(subject *toy, accept ...Known) Filter {
	return Filter{
		Accept: accept,
		Roles:  Roles{"worker-1": "worker-1", "worker-2": "worker-1"},
		Rerun: func(_ finding.Failure, plan faults.Plan) ([]finding.Failure, error) {
			return subject.failures(plan), nil
		},
	}
}

func TestWaysToBreakOneInvariantAreToldApartByTheirRoles(t *testing.T) {
	subject := &toy{ways: [][]string{{"producer"}, {"worker-1"}, {"worker-2"}}}
	for _, order := range [][]faults.Plan{
		{crashes("worker-1"), crashes("worker-2"), crashes("producer")},
		{crashes("worker-2", "other"), crashes("worker-1", "producer")},
	} {
		var known []finding.Failure
		for _, plan := range order {
			var err error
			if known, _, err = filterOf(subject).AddNews(known, subject.failures(plan)[0]); err != nil {
				t.Fatal(err)
			}
		}
		var roles [][]string
		for _, f := range known {
			roles = append(roles, f.Roles())
		}
		if got := fmt.Sprint(roles); got != "[[worker-1] [producer]]" {
			t.Errorf("%v: the ways are %s", order, got)
		}
	}
}

func TestAnEntryForAReplicaCoversOneWayOnEveryReplica(t *testing.T) {
	subject := &toy{ways: [][]string{{"producer"}, {"worker-1"}, {"worker-2"}}}
	for _, c := range []struct {
		entry   Known
		plan    faults.Plan
		covered bool
	}{
		{Known{Replica: "worker-1"}, crashes("worker-2"), true},
		{Known{Replica: "worker-2"}, crashes("worker-1", "other"), true},
		{Known{Replica: "worker-1"}, crashes("worker-1", "producer"), false},
		{Known{Process: "worker-1"}, crashes("worker-2"), false},
		{Known{Message: "is lost"}, crashes("producer"), true},
	} {
		c.entry.Invariant = lost.Property
		rest, _, err := filterOf(subject, c.entry).Unaccepted(subject.failures(c.plan))
		if err != nil || (len(rest) == 0) != c.covered {
			t.Errorf("%+v under %q: %d failures remain, %v", c.entry, c.plan, len(rest), err)
		}
	}
}

func TestFailuresShareOneBudgetForShrinking(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var budgets []time.Duration
	ShrinkAll(make([]finding.Failure, 4), 4*time.Hour, func(f *finding.Failure, budget time.Duration) *finding.Failure {
		budgets = append(budgets, budget.Round(time.Minute))
		return f
	})
	// None has used its time, so each leaves that to the later ones.
	if want := []time.Duration{time.Hour, 80 * time.Minute, 2 * time.Hour, 4 * time.Hour}; !slices.Equal(budgets, want) {
		t.Errorf("the budgets are %v", budgets)
	}
}

func TestReplaysThatNeedPreparationGetATenthOfTheTime(t *testing.T) {
	record := &Explained{Failure: &finding.Failure{Outcome: &finding.Outcome{Took: time.Second}}}
	for preparation, want := range map[time.Duration]int{0: 9, 5 * time.Second: 2, 9 * time.Second: 0} {
		fresh := Fresh{Preparation: func() time.Duration { return preparation }}
		if got := len(fresh.affordable(slices.Repeat([]*Explained{record}, 9), 100*time.Second)); got != want {
			t.Errorf("after %v: got %d, want %d", preparation, got, want)
		}
	}
}
