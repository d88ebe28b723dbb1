package trials

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/mutation"
)

// behaviour is the environment variable that turns the test binary into a child process.
const behaviour = "FENCEPOST_TRIALS_TEST"

func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	switch os.Getenv(behaviour) {
	case "":
		goleak.VerifyTestMain(m)
	case "ends":
		os.Stderr.WriteString("panic: a mistake\nmore\n")
		os.Exit(2)
	case "hangs":
		_, _ = io.Copy(io.Discard, os.Stdin) // which stays open
	default:
		out := io.Writer(os.Stdout)
		if os.Getenv(behaviour) == "is watched" {
			out = hashChanger{out}
		}
		if err := Serve(os.Stdin, out); err != nil {
			os.Stderr.WriteString(err.Error())
			os.Exit(1)
		}
	}
}

// hashChanger changes the hashes of journals, as instrumentation does where a handler panics.
type hashChanger struct{ io.Writer }

func (o hashChanger) Write(answer []byte) (int, error) {
	_, err := o.Writer.Write(bytes.ReplaceAll(answer, []byte(`"Hash":"`), []byte(`"Hash":"not `)))
	return len(answer), err
}

func childCommand(how string) *exec.Cmd {
	command := exec.Command(os.Args[0])
	command.Env = append(os.Environ(), behaviour+"="+cmp.Or(how, "serves"))
	return command
}

func TestEveryTrialIsListedOnce(t *testing.T) {
	all := All(7)
	seen := map[Trial]bool{}
	for _, trial := range all {
		if seen[trial] {
			t.Errorf("%s is there twice", trial)
		}
		seen[trial] = true
	}
	for i := range 7 {
		if !seen[Trial{Drawn: i + 1}] {
			t.Errorf("random run %d is missing", i+1)
		}
	}
}

func oneOfEachKind() (one []Trial) {
	for _, kind := range []func(Trial) bool{
		func(t Trial) bool { return t.Scenario != "" }, func(t Trial) bool { return t.Mutant != "" },
		func(t Trial) bool { return t.Fault != "" }, func(t Trial) bool { return t.Drawn > 0 },
	} {
		all := All(1)
		one = append(one, all[slices.IndexFunc(all, kind)])
	}
	return one
}

func TestServedTrialsAreDeterministic(t *testing.T) {
	var questions, answers bytes.Buffer
	requests := append(oneOfEachKind(), oneOfEachKind()...)
	for _, trial := range requests {
		if err := json.NewEncoder(&questions).Encode(Question{trial, true}); err != nil {
			t.Fatal(err)
		}
	}
	if err := Serve(&questions, &answers); err != nil {
		t.Fatal(err)
	}
	decoder := json.NewDecoder(&answers)
	got := make([]Answer, 1+len(requests))
	for i := range got {
		if err := decoder.Decode(&got[i]); err != nil {
			t.Fatal(err)
		}
	}
	for i, trial := range oneOfEachKind() {
		first, second := got[1+i], got[1+i+len(requests)/2]
		if first.Violation != "" || first.Steps == 0 || first.Hash == "" || first.Hash != second.Hash {
			t.Errorf("%s: %+v, then %+v", trial, first, second)
		}
	}
}

func TestUnknownTrialsAreRefused(t *testing.T) {
	for _, trial := range []Trial{
		{Scenario: "none"}, {Scenario: "no-faults", Variant: "none"}, {Mutant: "none"},
		{Fault: "none"}, {Fault: oneOfEachKind()[2].Fault, Base: "none"},
	} {
		if verdict, err := new(Bench).Run(trial); err == nil {
			t.Errorf("%s: %+v", trial, verdict)
		}
	}
}

func TestCrashOrHangKillsTheMutant(t *testing.T) {
	if _, err := mutation.Start[Question, Answer](childCommand("ends"), time.Minute); err == nil ||
		!strings.HasSuffix(err.Error(), "the program ended: panic: a mistake") {
		t.Errorf("a program that ended: %v", err)
	}
	if _, err := mutation.Start[Question, Answer](childCommand("hangs"), 10*time.Millisecond); !errors.Is(err, mutation.ErrTimeout) {
		t.Errorf("a program that hangs: %v", err)
	}
	h := Hunter{Command: childCommand, baselines: []baseline{{Answer: Answer{Marks: []int{7}}}}}
	for statement, want := range map[int]string{7: "the program ended: panic: a mistake", 8: ""} {
		if result, err := h.Hunt(t.Context(), "ends", statement, time.Minute); err != nil || result.Found != want {
			t.Errorf("statement %d: %+v, %v; want %q", statement, result, err, want)
		}
	}
}

// TestChangedJournalIsReported fakes a change by altering the hash of a baseline.
func TestChangedJournalIsReported(t *testing.T) {
	h := Hunter{Command: childCommand, Watch: "is watched"}
	failing, err := h.Survey(t.Context(), oneOfEachKind())
	if err != nil || len(failing) > 0 || len(h.baselines) != len(oneOfEachKind()) {
		t.Fatalf("%d known, failing %+v, %v", len(h.baselines), failing, err)
	}
	for i := range h.baselines {
		h.baselines[i].Marks = []int{7}
	}
	result, err := h.Hunt(t.Context(), "serves", 7, time.Minute)
	if err != nil || result.Found != "" || result.Changed != "" || result.Trials != len(oneOfEachKind()) {
		t.Errorf("without a mutant: %+v, %v", result, err)
	}
	h.baselines[1].Hash = "another"
	if result, err = h.Hunt(t.Context(), "serves", 7, time.Minute); err != nil || result.Changed != h.baselines[1].Trial.String() {
		t.Errorf("where a journal differs: %+v, %v", result, err)
	}
}
