package stress

// Adding the result of a slice to the outcome. The session's mutex is held throughout.

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	core "github.com/fencepost-sim/fencepost/internal/stress"
)

func (s *session) add(ctx context.Context, job slice, result core.Result, took time.Duration) {
	t := job.test
	search := t.progress(job.race)
	search.running = false
	if result.Status == "" {
		return // the slice was interrupted before it had anything to say
	}
	isFirst := t.Status == ""
	t.addExtent(job, result, took)
	for _, note := range result.Notes {
		t.addNote(note)
	}
	switch {
	case isFirst:
		t.Status = result.Status
		t.Reason = result.Reason
		t.Parallel = result.Parallel
		t.unfinished = result.Unfinished
	case result.Status == core.Refused:
		t.addNote(core.StoppedLater(result.Reason))
	}
	if result.Unchecked != "" {
		t.simulateInPart(result.Unchecked)
	}
	search.closed = result.Status != core.Searched || result.State.Complete || s.Replay
	if isFirst && len(result.Subtests) > 1 && len(s.subtestPattern(t.Name)) == 0 && t.aim == nil {
		t.Subtests = result.Subtests
		if !t.inPart { // or else only the whole test can search the subtests that measure memory
			t.Complete = true // its subtests are searched instead
			search.closed = true
		}
	}

	var news []*Finding
	for _, found := range result.Findings {
		f := &Finding{Finding: found, Test: t, Meeting: found.Schedule(), Race: job.race || s.Race}
		f.Text = found.Details()
		if f.Kept != "" {
			f.Kept = filepath.Join(t.Package.Dir, f.Kept)
		}
		if f.Class == core.Doubtful {
			s.resolveDoubt(ctx, f)
		} else if t.addFinding(f) && f.Class == core.Fails {
			news = append(news, f)
		}
	}
	if len(t.unsettled) > 0 || (t.Doubtful != nil && !t.inPart) {
		search.closed = true
	}
	if t.Package.hadFirstLook {
		s.settle(ctx, t.Package)
	}
	s.report(ctx, t, news)
	if search.closed && len(t.Findings) > 0 && s.hasAnswer() {
		s.stop() // the other tests need not be asked any more
	}
	if s.isFinal(t) {
		s.finish(t)
	}
}

func (t *Test) addExtent(job slice, result core.Result, took time.Duration) {
	search := t.progress(job.race)
	search.state = result.State
	search.spent += took
	t.Took += took
	t.Runs += result.Runs
	t.Rounds = max(t.Rounds, t.plain.state.Rounds+t.withRace.state.Rounds)
	t.Concurrent = t.Concurrent || result.State.Concurrent
	t.skipped = append(t.skipped, result.Skipped...)
	t.rows = union(t.rows, result.Rows)
	t.reachesChange = t.reachesChange || result.ReachesChange
	t.wroteOutside = cmp.Or(t.wroteOutside, result.WroteOutside)
	t.hasRacePlan = t.hasRacePlan || result.HasRacePlan
	if !job.race {
		t.Complete = result.State.Complete
		t.NewPairs = result.State.NewPairs()
		t.NeverPassed = result.State.Passed == 0
	}
}

func (t *Test) addNote(note core.Note) { t.Notes = core.WithNote(t.Notes, note) }

// addFinding stores a finding, in place of a margin at the same line. It returns false if the
// finding still needs a real run, has not replayed, or has been confirmed meanwhile.
func (t *Test) addFinding(f *Finding) bool {
	isKnown := func(known *Finding) bool {
		return known.Class == core.Fails && known.Violation.SameFinding(f.Violation)
	}
	switch {
	case len(t.doubted) > 0 && slices.ContainsFunc(t.Findings, isKnown):
		return false
	case f.Class == core.AlwaysFails:
		t.unsettled = append(t.unsettled, f)
		return false
	case f.Replay.Lost:
		t.doubt(f, core.DoesNotReplay+f.Reason()+"; "+strings.Join(strings.Fields(f.Replay.Difference), " "))
		return false
	}
	t.Findings = slices.DeleteFunc(t.Findings, func(known *Finding) bool {
		return known.Class == core.Timing && known.Violation.SameFinding(f.Violation)
	})
	t.Findings = append(t.Findings, f)
	return true
}

// doubt marks a test as not simulated, because of a failure for which the simulation may be to
// blame. It drops the test's margins, which are no longer reliable.
func (t *Test) doubt(f *Finding, reason string) {
	t.Findings = slices.DeleteFunc(t.Findings, func(known *Finding) bool { return known.Class == core.Timing })
	t.Doubtful = f
	t.inPart = false
	t.Status = core.Refused
	t.Reason = reason
	if len(t.Findings) > 0 {
		t.addNote(core.Note{Kind: core.Incomplete, Subject: reason})
	}
}

// knownLines returns the lines that have a result already, in any search of the test or of its
// members. Another search reports them only if it finds a better plan.
func (t *Test) knownLines() []core.FailingLine {
	var lines []core.FailingLine
	for _, other := range t.Package.Tests {
		parent, _, _ := strings.Cut(t.Name, "/")
		// A parent that is searched beside its subtests must not let them pass with its failures.
		isRelated := other == t || slices.Contains(t.Members, other.Name) || (other.Name == parent && !other.inPart)
		if !isRelated || (t.aim != nil && other != t) {
			continue
		}
		for _, f := range other.Findings {
			lines = append(lines, f.Line())
		}
		lines = append(lines, other.doubted...)
	}
	return lines
}

// report groups the new failures of a test, and tells the listener.
func (s *session) report(ctx context.Context, t *Test, news []*Finding) {
	if len(news) == 0 {
		return
	}
	for _, f := range news {
		s.group(f)
		if s.NoRealRuns && f == f.Group.Findings[0] && !s.Replay {
			f.Real = notTried(errNoRealRuns.Error())
		}
	}
	s.listener.Found(t, news)
	s.confirmEarly(ctx)
	if s.FailFast {
		s.stop()
	}
}

// isFinal reports whether nothing can change the result of a test any more.
func (s *session) isFinal(t *Test) bool {
	awaitsRaces := s.looksForRaces() && s.needsRaceDetector(t)
	hasOwnResult := t.Status != core.NoMatch && len(t.Subtests) == 0
	return t.plain.closed && !awaitsRaces && hasOwnResult && len(t.Findings)+len(t.unsettled)+t.openDoubts == 0
}
