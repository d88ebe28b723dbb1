package reports

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/reports/internal/journalfile"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const (
	replayMagic = "fencepost-replay"
	// buildComment is a comment so that older releases can read the file.
	buildComment = "# build "
	// mutantComment is one for the same reason.
	mutantComment = "# mutant "
)

// ErrReplayFile is wrapped by every error about a replay file that cannot be read.
var ErrReplayFile = errors.New("reports: replay file")

// Replay is a saved run: its inputs, and optionally its journal.
type Replay struct {
	// Scenario and Variant select what runs. If Scenario is empty, Workload does.
	Scenario string
	Variant  scenarios.Variant
	Workload scenarios.Workload
	Guard    scenarios.Guard   // overrides the scenario's guard, if set
	Through  scenarios.Through // for a scenario; a workload has its own
	Seed     uint64
	Plan     faults.Plan
	// Hash and Lines are the journal in its stable encoding. Both are empty in a regression, which
	// must hold whatever the steps are.
	Hash  string
	Lines []string
	// Build identifies the program that wrote the journal, if that is known.
	Build string
	// Mutant names the bug that was planted in the run, if any.
	Mutant string

	stalled []stalledProcess
	format2 bool // Lines are in the encoding of format 2
}

// NewReplay records a run with its journal.
func NewReplay(run *scenarios.Run) *Replay {
	r := NewRegression(run)
	r.Hash, r.Lines = run.Journal.Hash(), run.Journal.Lines()
	r.stalled = stalledIn(run.Journal)
	return r
}

// NewRegression records a run's inputs, without its journal.
func NewRegression(run *scenarios.Run) *Replay {
	r := &Replay{Seed: run.Seed, Plan: run.Plan}
	if run.Scenario != nil {
		r.Scenario, r.Variant, r.Guard, r.Through = run.Scenario.Name, run.Variant, run.Guard, run.Workload.Through
	} else {
		r.Workload = run.Workload
	}
	return r
}

// Write writes the file. It leaves out a journal with which the file would be too large for
// [ReadReplay]. The run's inputs are enough to replay it.
func (r *Replay) Write(out io.Writer) error { return r.write(out, textfile.Recording) }

func (r *Replay) write(out io.Writer, limit textfile.Limit) error {
	inputs := r.inputs()
	lines := r.journalSection()
	size := int64(len(inputs))
	for _, line := range lines {
		size += int64(len(line) + len("\r\n")) // Git or an editor may convert the line endings
	}
	if size > int64(limit) {
		lines = []string{fmt.Sprintf("# the journal is left out: the file would exceed %d MiB", limit>>20)}
	}
	w := bufio.NewWriter(out)
	fmt.Fprint(w, inputs)
	for _, line := range lines {
		fmt.Fprintln(w, line)
	}
	return w.Flush()
}

// inputs returns the part of the file that determines the run.
func (r *Replay) inputs() string {
	w := &strings.Builder{}
	fmt.Fprintln(w, replayMagic, r.format())
	if r.Build != "" {
		fmt.Fprintln(w, buildComment+r.Build)
	}
	if r.Mutant != "" {
		fmt.Fprintln(w, mutantComment+r.Mutant)
	}
	if r.Scenario != "" {
		fmt.Fprintf(w, "scenario %s\nvariant %s\n", r.Scenario, r.Variant)
		if r.Through != scenarios.ThroughModel {
			fmt.Fprintf(w, "through %s\n", r.Through)
		}
	} else {
		fmt.Fprintf(w, "workload %s\n", r.Workload)
	}
	if r.Guard != "" {
		fmt.Fprintf(w, "guard %s\n", r.Guard)
	}
	fmt.Fprintf(w, "seed %d\n%s", r.Seed, r.Plan)
	return w.String()
}

// journalSection returns the lines that follow the inputs.
func (r *Replay) journalSection() (lines []string) {
	if len(r.Lines) == 0 {
		return nil
	}
	for _, stalled := range r.stalled {
		lines = append(lines, stalled.String())
	}
	lines = append(lines, "hash "+r.Hash, "journal")
	return append(lines, r.Lines...)
}

func (r *Replay) format() int {
	if r.format2 {
		return 2
	}
	return 3
}

// Verify checks the stored journal against the stored hash.
func (r *Replay) Verify() error {
	digest := sha256.New()
	for _, line := range r.Lines {
		fmt.Fprintln(digest, line)
	}
	if hash := hex.EncodeToString(digest.Sum(nil)); len(r.Lines) > 0 && hash != r.Hash {
		return fmt.Errorf("%w: the journal was changed or truncated: its hash is %s, not %s",
			ErrReplayFile, hash, r.Hash)
	}
	return nil
}

// Stored returns the run as it was saved. It runs nothing, so it works for any build's file.
func (r *Replay) Stored() (*scenarios.Run, error) {
	if len(r.Lines) == 0 {
		return nil, fmt.Errorf("%w: it has no journal", ErrReplayFile)
	}
	decoder := journalfile.Decoder{Format: r.format()}
	for i, line := range r.Lines {
		if err := decoder.Add(line); err != nil {
			return nil, fmt.Errorf("%w: event %d: %w", ErrReplayFile, i+1, err)
		}
	}
	if err := r.Verify(); err != nil {
		return nil, err
	}
	restoreStalled(&decoder.Journal, r.stalled)
	run := &scenarios.Run{
		Variant: r.Variant, Workload: r.Workload, Guard: r.Guard, Seed: r.Seed, Plan: r.Plan,
		Journal: &decoder.Journal, StoredHash: r.Hash,
	}
	if scenario, err := scenarios.Lookup(r.Scenario); err == nil {
		run.Scenario, run.Workload = scenario, scenario.Workload.In(r.Variant)
		run.Workload.Guard, run.Workload.Through = cmp.Or(r.Guard, run.Workload.Guard), r.Through
	}
	return run, nil
}

// Again replays the run, with the bug that was planted when it was recorded. If the run diverges
// from the saved journal, the error is a *journal.Difference for the first such step.
func (r *Replay) Again(bug scenarios.Bug) (*scenarios.Run, error) {
	run, err := r.run(bug)
	if err != nil || len(r.Lines) == 0 {
		return run, err
	}
	return run, run.Journal.Compare(r.Lines)
}

func (r *Replay) run(bug scenarios.Bug) (*scenarios.Run, error) {
	if r.Scenario == "" {
		return r.Workload.Run(r.Plan, r.Seed, bug)
	}
	scenario, err := scenarios.Lookup(r.Scenario)
	if err != nil {
		return nil, err
	}
	return scenario.Run(scenarios.Options{Variant: r.Variant, Guard: r.Guard, Seed: r.Seed, Plan: &r.Plan, Through: r.Through, Bug: bug})
}
