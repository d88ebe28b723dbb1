package runner

// The record of a failure, from which every report is drawn.

import (
	"path/filepath"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

// Record is one failure, with all that is known about it. It is plain data, so it crosses processes
// as JSON, and the shard files of stress store it under these names.
type Record struct {
	// TestName is that of the test, with its subtest. For the engine it names the run.
	TestName  string `json:",omitempty"`
	Violation finding.Violation
	Seed      uint64
	// Plan has the form that outlives most edits.
	Plan string
	// Unfinished says that the time for shrinking ran out, so the plan may not be minimal.
	Unfinished bool `json:",omitempty"`

	Story  finding.Story `json:",omitzero"`
	Cause  finding.Cause `json:",omitzero"`
	Replay Replay        `json:",omitzero"`
	// Finding names the bug, if the failure is an outcome of an application.
	Finding string `json:",omitempty"`
	// Class and IsMinor are those of that finding.
	Class   string `json:",omitempty"`
	IsMinor bool   `json:",omitempty"`
	// Window is the crash window, if the failure has one.
	Window window.Window `json:",omitzero"`
	// Issuers are the lines that have made the call behind the failure, from the innermost.
	Issuers []finding.Source `json:",omitempty"`

	// Text describes the failure for people. Nothing is decided by it.
	Text string `json:",omitempty"`
	// Reproduce is the command line that replays the failure.
	Reproduce string `json:",omitempty"`
	// Flags are those of that command which go test needs, besides the package and the test.
	Flags []string `json:",omitempty"`
	// PageFile is the name of the run's page in the folder of the report, if one was written.
	PageFile string `json:",omitempty"`
	// Kept is the file in which the plan was saved.
	Kept string `json:",omitempty"`
}

// Lines returns those of the violation, with the path of the source that the story has found.
func (r *Record) Lines() []finding.Source {
	lines := r.Violation.Lines()
	for i := range lines {
		if failed := r.Story.Failed; !filepath.IsAbs(lines[i].Path) && failed.File() == lines[i].File() {
			lines[i].Path = failed.Path
		}
	}
	return lines
}

// Locations returns the lines to look at, the most telling first: where a goroutine was held in the
// code, where the failure has shown, its crash window, and what has made the call behind it.
func (r *Record) Locations() []finding.Source {
	var held []finding.Source
	if i := r.Story.Decisive(); i >= 0 && r.Cause.Place != finding.InTest {
		held = append(held, r.Story.Holds[i].At())
	}
	var all []finding.Source
	for _, line := range slices.Concat(held, r.Lines(), r.Window.Lines(), r.Issuers) {
		if line.Line > 0 && !slices.Contains(all, line) {
			all = append(all, line)
		}
	}
	return all
}

// Explained is a record in the process that has found it, where its run is still at hand.
type Explained struct {
	Record
	Failure *finding.Failure
	// Portable is Record.Plan.
	Portable faults.Plan
	// From is the kept plan that has failed, or nil for a failure of the search.
	From *KeptResult
	// KeepError says why the plan was not saved.
	KeepError error
}

// Explain replays a failure for its story, and names its cause.
func Explain(f *finding.Failure) Explained {
	story := finding.StoryOf(f)
	portable := finding.Portable(f, story)
	record := Record{
		Violation: f.Violation, Seed: f.Outcome.Seed, Plan: portable.String(), Unfinished: f.Unfinished,
		Story: story, Cause: finding.CauseOf(f, story),
	}
	return Explained{Record: record, Failure: f, Portable: portable}
}
