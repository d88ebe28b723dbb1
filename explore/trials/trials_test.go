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

	"github.com/fencepost-sim/fencepost/internal/runtime/gcpolicy"
)

// behaviour is the environment variable that makes the program of the tests one that is hunted.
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
			out = otherwise{out}
		}
		if err := Serve(os.Stdin, out); err != nil {
			os.Stderr.WriteString(err.Error())
			os.Exit(1)
		}
	}
}

// otherwise changes the hashes of journals, as watching does where a handler panics.
type otherwise struct{ io.Writer }

func (o otherwise) Write(answer []byte) (int, error) {
	_, err := o.Writer.Write(bytes.ReplaceAll(answer, []byte(`"Hash":"`), []byte(`"Hash":"not `)))
	return len(answer), err
}

func serving(how string) *exec.Cmd {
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

// some is a trial of each kind.
func some() (one []Trial) {
	for _, kind := range []func(Trial) bool{
		func(t Trial) bool { return t.Scenario != "" }, func(t Trial) bool { return t.Mutant != "" },
		func(t Trial) bool { return t.Fault != "" }, func(t Trial) bool { return t.Drawn > 0 },
	} {
		all := All(1)
		one = append(one, all[slices.IndexFunc(all, kind)])
	}
	return one
}

func TestTrialsAreServedAndAreTheSameEveryTime(t *testing.T) {
	var questions, answers bytes.Buffer
	asked := append(some(), some()...)
	for _, trial := range asked {
		if err := json.NewEncoder(&questions).Encode(Question{trial, true}); err != nil {
			t.Fatal(err)
		}
	}
	if err := Serve(&questions, &answers); err != nil {
		t.Fatal(err)
	}
	decoder := json.NewDecoder(&answers)
	got := make([]Answer, 1+len(asked))
	for i := range got {
		if err := decoder.Decode(&got[i]); err != nil {
			t.Fatal(err)
		}
	}
	for i, trial := range some() {
		first, second := got[1+i], got[1+i+len(asked)/2]
		if first.Violation != "" || first.Steps == 0 || first.Hash == "" || first.Hash != second.Hash {
			t.Errorf("%s: %+v, then %+v", trial, first, second)
		}
	}
}

func TestUnknownTrialsAreRefused(t *testing.T) {
	for _, trial := range []Trial{
		{Scenario: "none"}, {Scenario: "no-faults", Variant: "none"}, {Mutant: "none"}, {Fault: "none"}, {Fault: some()[2].Fault, Base: "none"},
	} {
		if verdict, err := new(Bench).Run(trial); err == nil {
			t.Errorf("%s: %+v", trial, verdict)
		}
	}
}

func TestAProgramThatEndsOrHangsIsAMistakeThatWasFound(t *testing.T) {
	if _, err := start(serving("ends"), time.Minute); err == nil || !strings.HasSuffix(err.Error(), "the program ended: panic: a mistake") {
		t.Errorf("a program that ended: %v", err)
	}
	if _, err := start(serving("hangs"), 10*time.Millisecond); !errors.Is(err, errStuck) {
		t.Errorf("a program that hangs: %v", err)
	}
	h := Hunter{Command: serving, known: []known{{marks: map[int]bool{7: true}}}}
	for statement, want := range map[int]string{7: "the program ended: panic: a mistake", 8: ""} {
		if result, err := h.Hunt(t.Context(), "ends", statement, time.Minute); err != nil || result.Found != want {
			t.Errorf("statement %d: %+v, %v; want %q", statement, result, err, want)
		}
	}
}

// TestAChangeThatViolatesNothingIsTold hunts with a trial whose journal is known to be another.
func TestAChangeThatViolatesNothingIsTold(t *testing.T) {
	h := Hunter{Command: serving, Watch: "is watched"}
	if failing, err := h.Survey(t.Context(), some()); err != nil || len(failing) > 0 || len(h.known) != len(some()) {
		t.Fatalf("%d known, failing %+v, %v", len(h.known), failing, err)
	}
	for i := range h.known {
		h.known[i].marks[7] = true
	}
	result, err := h.Hunt(t.Context(), "serves", 7, time.Minute)
	if err != nil || result.Found != "" || result.Changed != "" || result.Trials != len(some()) {
		t.Errorf("without a mutant: %+v, %v", result, err)
	}
	h.known[1].Hash = "another"
	if result, err = h.Hunt(t.Context(), "serves", 7, time.Minute); err != nil || result.Changed != h.known[1].Trial.String() {
		t.Errorf("where a journal differs: %+v, %v", result, err)
	}
}
