// Package stress searches the schedules of an ordinary test, and tells its bugs from its
// assumptions about time. It also defines what simrun stress and a test binary tell each other.
//
// The command searches a test in slices. For each slice it starts the test binary with a [Request],
// and gets a [Result]. Both have the [State] of the search, so the next slice goes on where the
// last one has stopped. A slice ends early at a new failure, so that the command can print it at
// once.
//
// # Budget
//
// A test gets more of the budget while its runs still reach new orders, and less once it has
// failed. The subtests of a slow test are searched one by one. Shrinking and confirming may take
// half a budget more, or 15 s if that is longer.
//
// The check of a pull request searches for two thirds of the budget, and favours the tests that run
// a changed function. The revision gets the rest, or at least 10 s. On top, each test runs under
// the race detector, if there is a C compiler. With fewer than two affected packages for each
// shard, the shards divide a package's tests, and so miss a test that disturbs another.
//
// # Real runs
//
// Each real run is announced. A failure without a switch is repeated up to about 200 times, and a
// TIMING result of a plain search is tried only with --patches. Nothing is confirmed if the test
// mostly fails without the added sleeps too. A test that has written outside its module and its
// temporary files in simulation is not repeated for real.
//
// Simulated runs get GORACE=atexit_sleep_ms=0, since each process would otherwise sleep at its
// exit. The user's own GORACE options take precedence, except log_path.
package stress

import (
	"cmp"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// Variable holds the path of a file with a Request as JSON, or Off.
const Variable = "FENCEPOST_STRESS"

// Off makes a binary of simrun stress run its tests as go test does.
const Off = "off"

// Listed begins a line with the name of a test.
const Listed = "fencepost lists "

// PlainPlan is the plan of a run without any switch.
var PlainPlan = planOf(&faults.Interleaving{}).String()

// These begin the reason for a test that is not simulated.
const (
	OnlyWhenSimulated = "it fails in every simulated run, but not in go test: "
	DoesNotReplay     = "a failure does not replay, so the test depends on something outside the simulation: "
)

// AnyOrder, as Request.Shuffle, lets the seed of each run choose the order of the tests.
const AnyOrder = -1

// Options are the settings that all slices of all tests share.
type Options struct {
	Seed uint64
	// Faults also injects errors of files and sockets.
	Faults bool
	// Margin makes a test fail if a shorter pause breaks it.
	Margin time.Duration
	// Replay runs only Plan, with Seed.
	Replay bool
	Plan   string
	// Debug says that a debugger may hold the run.
	Debug bool
	// Keep saves each failing plan beside its test.
	Keep bool
	// Args are the test's own flags.
	Args []string
	// Parallel is the value of -test.parallel. Zero selects the simulated machine's cores.
	Parallel int
	// Target, if set, is the only failure that the search looks for.
	Target *Target
	// LongestPause is the longest pause that the search tries. Zero selects the default.
	LongestPause time.Duration
	// Changed lists the functions that a change has touched. The search tries their lines first.
	Changed []finding.Lines
	// NotesVariants fills State.Variants.
	NotesVariants bool
	// TriesAllSchedules lets the check whether a line always fails ignore the budget.
	TriesAllSchedules bool
}

// Request describes one slice of the search of one test.
type Request struct {
	Options
	// List asks only for the name of each test, which is printed after Listed.
	List bool
	// Subtest is the full name of a subtest that is searched alone.
	Subtest string
	// SharesPlans says that its plans are those of its top-level test, since a later search would
	// not take the subtest alone.
	SharesPlans bool
	// Together names the tests that run in one process, in place of the selected one.
	Together []string
	// Shuffle is the value of -test.shuffle for those tests, or AnyOrder, or zero.
	Shuffle int64
	State   State
	// Once asks for one run without any switch, and LeastRounds for some rounds whatever the budget
	// is.
	Once        bool
	LeastRounds int
	// IsLast says that no later test is selected, so that go test would exit after this one.
	IsLast bool
	// Hints are tried before the first round.
	Hints []Hint

	// Budget is the real time for the slice. Its first run takes place in any case.
	Budget time.Duration
	// ShrinkBudget is the real time for shrinking the failures of the slice.
	ShrinkBudget time.Duration
	// Patience is the real time that one run may take once the budget is spent.
	Patience time.Duration

	// Command is the command line of simrun stress without the flag -run, whose value is Pattern.
	Command, Pattern string
	// Pages asks for the HTML page of each failure.
	Pages bool
	// TempDir is the value of TMPDIR for the simulated test. The binary itself has another one.
	TempDir string
	// Output is the file for the Result.
	Output string
	// SharesVariables says that runs see each other's variables. The search then ends at a reading
	// of memory statistics that may change the course of a run, and no other reading halts one.
	SharesVariables bool `json:",omitempty"`
}

// Hint is a run that has failed in another version of the test.
type Hint struct {
	Seed uint64
	Plan string
}

// ReplayCommand returns the command line that repeats a finding of the request.
func (r *Request) ReplayCommand(f *Finding) string {
	words := []string{"-run", r.Pattern}
	if len(f.Tests) > 0 {
		words = []string{"-run", shell.RunPattern(f.Tests...), "--together"}
	}
	return r.Command + " " + shell.Join(append(words, f.replayFlags()...)...)
}

// Status says whether a test could be searched.
type Status string

// The statuses.
const (
	// Searched says that the test has run. Result.Findings has its failures.
	Searched Status = "searched"
	// Refused says that the test needs something that is not simulated.
	Refused Status = "not simulated"
	// SkippedItself says that the test has called Skip.
	SkippedItself Status = "skipped"
	// NeverRan says that TestMain has not run the test.
	NeverRan Status = "never ran"
	// NoMatch says that the test has no subtest that the pattern selects.
	NoMatch Status = "no match"
	// NotReplayed says that the given plan has passed without reaching all its switches and faults.
	NotReplayed Status = "not replayed"
)

// Result is what one slice has found.
type Result struct {
	Status Status
	// Reason says why the test was refused or skipped.
	Reason string
	// Unfinished says that a refused test has not come to its end, although it is not known to need
	// anything that the simulation lacks.
	Unfinished bool
	// Unchecked names a part of a searched test that is not simulated, so that it cannot pass.
	Unchecked string
	// Findings has the lines that fail for the first time, or under a shorter pause than before.
	Findings []Finding
	Notes    []Note
	State    State
	Runs     int
	// Charged is the real time of the slice, without the kept plans and the test's first run.
	Charged time.Duration

	// Parallel says that the test calls t.Parallel.
	Parallel bool
	// Skipped names the tests and subtests that have skipped themselves in some run of the slice.
	Skipped []string
	// Rows names the subtests that some run of the slice has had, whether or not they were
	// selected. It is empty without Options.NotesVariants.
	Rows []string
	// ReachesChange says that a run of the slice has called a function of Options.Changed.
	ReachesChange bool
	// Subtests lists the subtests, if they are better searched one by one.
	Subtests []string
	// WroteOutside is a path that a run has changed outside the module and its temporary files.
	WroteOutside string
	// HasRacePlan says that a kept plan of the test needs the race detector.
	HasRacePlan bool
	// Error says why there was no search, such as a broken kept plan.
	Error string
}

// Add merges the result of a later slice of the same test.
func (r *Result) Add(later Result) {
	if r.Status == "" {
		r.Status = later.Status
		r.Reason = later.Reason
	} else if later.Status == Refused {
		r.Notes = WithNote(r.Notes, StoppedLater(later.Reason))
	}
	r.Runs += later.Runs
	r.Unchecked = cmp.Or(r.Unchecked, later.Unchecked)
	for _, note := range later.Notes {
		r.Notes = WithNote(r.Notes, note)
	}
	for _, f := range later.Findings {
		r.Findings = slices.DeleteFunc(r.Findings, func(known Finding) bool { return known.Violation.SameFinding(f.Violation) })
		r.Findings = append(r.Findings, f)
	}
}

// NoteKind classifies a Note.
type NoteKind string

// The kinds of note.
const (
	// Incomplete names something that the runs have left out.
	Incomplete NoteKind = "incomplete"
	// Obsolete names a kept plan that does not reach its switch or fault.
	Obsolete NoteKind = "obsolete"
	// AcceptedMet names an accepted finding that a run has shown, and AcceptedNotMet another.
	AcceptedMet    NoteKind = "accepted"
	AcceptedNotMet NoteKind = "accepted, not met"
	// Old names a failure that the revision of --against has too.
	Old NoteKind = "not new"
	// NotCounted names a failure that matches the target, and for which nothing is late.
	NotCounted NoteKind = "not counted"
	// Costly names a line that takes most of the time of the runs.
	Costly NoteKind = "costly"
)

// Note is a fact about a search, other than a failure.
type Note struct {
	Kind NoteKind
	// Subject is what the note is about: a limit, a file, or an entry of the file "accepted".
	Subject string
}

// StoppedLater returns the note for a test that was refused after some of its search.
func StoppedLater(reason string) Note {
	return Note{Kind: Incomplete, Subject: "a later part of the search stopped: " + reason}
}

// WithNote adds a note that is not known yet. An accepted finding stays met once a slice has met
// it.
func WithNote(notes []Note, note Note) []Note {
	met := Note{Kind: AcceptedMet, Subject: note.Subject}
	notMet := Note{Kind: AcceptedNotMet, Subject: note.Subject}
	isCostly := func(n Note) bool { return n.Kind == Costly }
	switch i := slices.Index(notes, notMet); {
	case slices.Contains(notes, note):
	case note == notMet && slices.Contains(notes, met):
	case note == met && i >= 0:
		notes[i] = met
	case isCostly(note) && slices.ContainsFunc(notes, isCostly):
	default:
		notes = append(notes, note)
	}
	return notes
}

// String returns the note as a line for people.
func (n Note) String() string {
	switch n.Kind {
	case Obsolete:
		return n.Subject + " is obsolete: the test does not reach its switch or fault, as after a fix. Delete the plan"
	case AcceptedMet:
		return "accepted finding: " + n.Subject
	case AcceptedNotMet:
		return "accepted finding, not met in this search: " + n.Subject
	}
	return string(n.Kind) + ": " + n.Subject
}
