package campaign

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ErrDiffers is wrapped by the error of a replay that does not match its saved journal.
var ErrDiffers = errors.New("the replay differs")

// buildID identifies this executable. Only the same build must repeat a journal exactly.
var buildID = sync.OnceValue(func() string {
	digest := xxhash.New()
	path, _ := os.Executable()
	if file, err := os.Open(path); err == nil {
		defer file.Close()
		_, _ = io.Copy(digest, file)
	}
	return hex.EncodeToString(digest.Sum(nil))
})

// writeReplay saves a run. violation is the ID of the invariant for which it is saved, or "".
func writeReplay(path string, run *scenarios.Run, mutant *mutants.Mutant, violation string) error {
	saved := savedrun.New(run)
	saved.Build = buildID()
	saved.Mutant = reported(mutant).Name
	saved.Violation = violation
	return writeFile(path, saved.Write)
}

// savedRun is a replay file and the result of rerunning its plan with this build.
type savedRun struct {
	file    *savedrun.File
	shown   *scenarios.Run  // as it was saved
	rerun   *scenarios.Run  // nil if this build cannot run the plan
	differs error           // why rerun is not shown
	mutant  *mutants.Mutant // nil for none
}

// openRun reads a saved run. If mutant is nil, it takes the one that the file names.
func openRun(path string, mutant *mutants.Mutant) (_ *savedRun, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Size() > int64(textfile.Recording) {
		return nil, fmt.Errorf("%s: %w", path, textfile.Recording.Exceeded())
	}
	s := &savedRun{mutant: mutant}
	if s.file, err = savedrun.Read(file); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	s.rerun, s.differs = s.runAgain()
	if err := s.file.Verify(); err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrDiffers, path, errors.Join(err, s.differs))
	}
	// An identical rerun is preferred, because it knows the source line of each command.
	if s.shown, err = s.rerun, s.differs; err != nil && s.file.Hash != "" {
		s.shown, err = s.file.Stored()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	s.shown.Command = reports.ReproduceFile(path, reported(s.mutant).Name)
	return s, nil
}

// runAgain runs the plan with the mutant, which it looks up unless one was given.
func (s *savedRun) runAgain() (*scenarios.Run, error) {
	if s.mutant == nil && s.file.Mutant != "" {
		named, err := SelectMutants(s.file.Mutant)
		if err != nil {
			return nil, fmt.Errorf("there is no mutant %q", s.file.Mutant)
		}
		s.mutant = named[0]
	}
	if s.mutant != nil && !planting.Here(s.mutant) {
		return nil, fmt.Errorf("mutant %[1]s rewrites the source, and has to be built: add --mutant %[1]s", s.mutant.Name)
	}
	return s.file.Again(BugOf(s.mutant))
}

// Replay runs the plan of a saved run again. Steps, report and trace show the saved journal.
type Replay struct {
	At, From, To int             // steps
	Mutant       *mutants.Mutant // nil for none
	Report       string          // a folder
	Trace        string          // a file
}

// Run replays the file.
func (l *Replay) Run(path string, out io.Writer) (holds bool, err error) {
	s, err := openRun(path, l.Mutant)
	if err != nil {
		return false, err
	}
	if err := errors.Join(reportRun(l.Report, s.shown, s.mutant, s.file.Violation), writeTrace(l.Trace, s.shown)); err != nil {
		return false, err
	}
	if shown, err := l.show(out, s.shown); shown || err != nil {
		return err == nil, err
	}
	compared := fmt.Sprintf("all %d steps are the same", s.shown.Journal.Steps())
	switch {
	case s.rerun == nil:
		return false, fmt.Errorf("%s can be viewed, but this build cannot run its plan: %w", path, s.differs)
	case s.file.Hash == "":
		compared = "the file has no journal to compare the run with"
	case s.differs != nil && s.file.Build == buildID():
		return false, fmt.Errorf("%w: %w", ErrDiffers, s.differs)
	case s.differs != nil:
		compared = "another build saved this run, and its steps differ.\n" +
			"This build ran the same plan, with the verdict below. To see the saved run: " + shell.Simrun("view", path)
	}
	s.rerun.Command = s.shown.Command
	summary := reports.Summarize(s.rerun)
	name := strings.Trim(summary.Scenario+", "+summary.Variant, ", ")
	fmt.Fprintf(out, "replayed %s, seed %d: %s\n\n", name, s.file.Seed, compared)
	err = reports.PathToViolation(out, s.rerun.Journal)
	return summary.Holds, errors.Join(err, summary.WriteText(out), PrintReportFiles(out, l.Report))
}

// show prints the requested step or range of steps, and reports whether one was requested.
func (l *Replay) show(out io.Writer, run *scenarios.Run) (shown bool, err error) {
	last := run.Journal.Steps()
	switch {
	case max(l.At, l.To) > last:
		return true, fmt.Errorf("step %d is after %d, the last of this run", max(l.At, l.To), last)
	case l.At > 0:
		return true, reports.Moment(out, run.Journal, l.At)
	case l.To > 0:
		return true, reports.Changes(out, run.Journal, l.From, l.To)
	}
	return false, nil
}
