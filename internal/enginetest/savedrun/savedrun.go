// Package savedrun writes and reads the file that reproduces a run of the engine. docs/formats.md
// describes it.
package savedrun

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun/journalfile"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const (
	magic = "fencepost-replay"
	// format is the version that is written.
	format = 4
)

// ErrInvalid is wrapped by every error about a replay file that cannot be read.
var ErrInvalid = errors.New("replay file")

// File is a saved run: its inputs, and optionally its journal.
type File struct {
	// Scenario and Variant select what runs. If Scenario is empty, Workload does.
	Scenario string
	Variant  scenarios.Variant
	Workload scenarios.Workload
	Guard    scenarios.Guard   // overrides the scenario's guard, if set
	Through  scenarios.Through // for a scenario; a workload has its own
	Seed     uint64
	Plan     faults.Plan
	// Hash is that of the journal in its stable encoding. It is empty in a regression, which must
	// hold whatever the steps are.
	Hash string
	// Build identifies the program that wrote the journal, if that is known.
	Build string
	// Mutant names the bug that was planted in the run, if any.
	Mutant string
	// Violation is the ID of the invariant for which a search has saved the run, if any.
	Violation string

	format     int // of the file that was read, or 0
	lines      journalfile.Lines
	actualHash string           // of the lines
	stalled    map[int][]string // by step, from the comments of format 3
}

// New records a run with its journal.
func New(run *scenarios.Run) *File {
	r := NewRegression(run)
	var line []byte
	for i := range run.Journal.Events {
		line = run.Journal.Core().AppendLine(line[:0], &run.Journal.Events[i])
		r.lines.Add(line)
	}
	r.actualHash = r.lines.Close()
	r.Hash = r.actualHash
	return r
}

// NewRegression records a run's inputs, without its journal.
func NewRegression(run *scenarios.Run) *File {
	r := &File{Seed: run.Seed, Plan: run.Plan}
	if run.Scenario != nil {
		r.Scenario, r.Variant, r.Guard, r.Through = run.Scenario.Name, run.Variant, run.Guard, run.Workload.Through
	} else {
		r.Workload = run.Workload
	}
	return r
}

// Write writes the file. It leaves out a journal with which the file would be too large for
// [Read]. The run's inputs are enough to replay it.
func (r *File) Write(out io.Writer) error { return r.write(out, textfile.Recording) }

func (r *File) write(out io.Writer, limit textfile.Limit) error {
	w := bufio.NewWriter(out)
	fmt.Fprint(w, r.inputs())
	// Git or an editor may convert the line endings.
	size := int64(textfile.Plan) + r.lines.Size + int64(r.lines.Count*len("\r\n"))
	switch {
	case r.Hash == "":
	case size > int64(limit) || r.lines.Count > journalfile.MaxEvents:
		fmt.Fprintf(w, "# the journal is left out: it would exceed %d MiB or %d events\n", limit>>20, journalfile.MaxEvents)
	default:
		fmt.Fprintf(w, "hash %s\njournal\n", r.Hash)
		for line := range r.lines.All {
			fmt.Fprintln(w, line)
		}
	}
	return w.Flush()
}

// inputs returns the part of the file that determines the run.
func (r *File) inputs() string {
	w := &strings.Builder{}
	fmt.Fprintln(w, magic, cmp.Or(r.format, format))
	if r.Build != "" {
		fmt.Fprintln(w, "build", r.Build)
	}
	if r.Mutant != "" {
		fmt.Fprintln(w, "mutant", r.Mutant)
	}
	if r.Violation != "" {
		fmt.Fprintln(w, "violation", r.Violation)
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

// Verify checks the stored journal against the stored hash.
func (r *File) Verify() error {
	if r.actualHash != r.Hash {
		return fmt.Errorf("%w: the journal was changed or truncated: its hash is %s, not %s",
			ErrInvalid, r.actualHash, clip.To(r.Hash, len(r.actualHash)))
	}
	return nil
}

// Stored returns the run as it was saved. It runs nothing, so it works for any build's file.
func (r *File) Stored() (*scenarios.Run, error) {
	if r.Hash == "" {
		return nil, fmt.Errorf("%w: it has no journal", ErrInvalid)
	}
	decoder := journalfile.Decoder{Format: r.format}
	events := 0
	for line := range r.lines.All {
		events++
		if err := decoder.Add(line); err != nil {
			return nil, fmt.Errorf("%w: event %d: %w", ErrInvalid, events, err)
		}
	}
	if err := r.Verify(); err != nil {
		return nil, err
	}
	r.restoreStalled(&decoder.Journal)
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
func (r *File) Again(bug scenarios.Bug) (*scenarios.Run, error) {
	run, err := r.run(bug)
	if err != nil || r.Hash == "" {
		return run, err
	}
	return run, run.Journal.Core().Compare(r.lines.All)
}

func (r *File) run(bug scenarios.Bug) (*scenarios.Run, error) {
	if r.Scenario == "" {
		return r.Workload.Run(r.Plan, r.Seed, bug)
	}
	scenario, err := scenarios.Lookup(r.Scenario)
	if err != nil {
		return nil, err
	}
	return scenario.Run(scenarios.Options{Variant: r.Variant, Guard: r.Guard, Seed: r.Seed, Plan: &r.Plan, Through: r.Through, Bug: bug})
}
