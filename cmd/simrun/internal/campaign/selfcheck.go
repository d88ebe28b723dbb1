package campaign

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// runtimeSettings are the environments in which the runs are repeated.
var runtimeSettings = [][]string{
	{"GOMAXPROCS=1"},
	{"GOMAXPROCS=2", "GOGC=5"},
	// Without the memory limit, thousands of runs would exhaust memory.
	{"GOMAXPROCS=4", "GOGC=off", "GOMEMLIMIT=1GiB", "GODEBUG=asyncpreemptoff=1"},
}

// child is a subprocess that repeats the runs.
type child struct {
	binary      string
	environment []string
}

func (w child) String() string {
	return strings.Join(append([]string{w.binary}, w.environment...), " ")
}

// lines runs the binary and returns what it prints.
func (w child) lines(arguments ...string) ([]string, error) {
	command := exec.Command(w.binary, arguments...)
	command.Env = append(os.Environ(), w.environment...)
	var stderr bytes.Buffer
	command.Stderr = &stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", w, err, strings.TrimSpace(stderr.String()))
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n"), nil
}

// Selfcheck repeats random runs under several settings of the Go runtime, and in the other binary
// if one is given, and compares their journals.
func Selfcheck(seed uint64, runs int, other string, out, stderr io.Writer) (holds bool, err error) {
	children, err := childrenFor(other)
	if err != nil {
		return false, err
	}
	bar := terminal.NewProgress(stderr, len(children))
	defer bar.Clear()
	var hashes [][]string
	for i, w := range children {
		bar.Say(fmt.Sprintf("process %d of %d", i+1, len(children)))
		got, err := w.lines("testify", "hashes", strconv.FormatUint(seed, 10), strconv.Itoa(runs))
		if err != nil {
			return false, err
		}
		hashes = append(hashes, got)
		for run := range hashes[0] {
			if run >= len(got) || got[run] != hashes[0][run] {
				return false, printDivergence(out, children[0], w, seed, run)
			}
		}
	}
	bar.Clear()
	_, err = fmt.Fprintf(out, "selfcheck, seed %d: %d runs in %d processes, no difference\n", seed, runs, len(children))
	return true, err
}

func childrenFor(other string) (children []child, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	binaries := []string{self}
	if other != "" {
		if _, err := os.Stat(other); err != nil {
			return nil, fmt.Errorf("--with: %w", err)
		}
		binaries = append(binaries, other)
	}
	for _, binary := range binaries {
		for _, environment := range runtimeSettings {
			children = append(children, child{binary, environment})
		}
	}
	return children, nil
}

// printDivergence prints the first journal line at which two processes differ.
func printDivergence(out io.Writer, a, b child, seed uint64, run int) error {
	arguments := []string{"testify", "journal", strconv.FormatUint(seed, 10), strconv.Itoa(run)}
	one, errOne := a.lines(arguments...)
	other, errOther := b.lines(arguments...)
	if err := errors.Join(errOne, errOther); err != nil {
		return err
	}
	fmt.Fprintf(out, "run %d of seed %d is not the same in\n  %s\n  %s\n", run, seed, a, b)
	for i := range max(len(one), len(other)) {
		left, right := line(one, i), line(other, i)
		if left != right {
			fmt.Fprintf(out, "first difference, line %d of the journal:\n  %s\n  %s\n", i+1, left, right)
			return nil
		}
	}
	fmt.Fprintln(out, "a rerun showed no difference: the nondeterminism is intermittent")
	return nil
}

func line(lines []string, i int) string {
	if i < len(lines) {
		return lines[i]
	}
	return "(the journal ends)"
}

// SelfcheckChild is the subprocess of Selfcheck. It prints the hash of each run, or one journal.
func SelfcheckChild(args []string, bug scenarios.Bug, out io.Writer) error {
	if len(args) != 3 {
		return fmt.Errorf("%q", args)
	}
	seed, errSeed := strconv.ParseUint(args[1], 10, 64)
	n, errNumber := strconv.Atoi(args[2])
	if err := errors.Join(errSeed, errNumber); err != nil {
		return err
	}
	w := bufio.NewWriter(out)
	random := swarm.Random(seed, n)
	if args[0] == "journal" {
		run, err := random.Case(n).Run(bug)
		if err != nil {
			return err
		}
		for _, line := range run.Journal.Lines() {
			fmt.Fprintln(w, line)
		}
		return w.Flush()
	}
	hashes := make([]string, n)
	err := explore.Each(n, func(i int) error {
		run, err := random.Case(i).Run(bug)
		if err == nil {
			hashes[i] = run.Journal.Hash()
		}
		return err
	})
	fmt.Fprintln(w, strings.Join(hashes, "\n"))
	return errors.Join(err, w.Flush())
}
