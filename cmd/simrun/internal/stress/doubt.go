package stress

// Tests of which a part is not simulated. Their search goes on, and a failure that may depend on
// that part counts if the stock runtime confirms it.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

// simulateInPart keeps a test from passing, without ending its search.
func (t *Test) simulateInPart(reason string) {
	if t.Status == core.Searched {
		t.Status = core.Refused
		t.inPart = true
	}
	if t.inPart && t.Doubtful == nil {
		t.Reason = reason
	}
	t.addNote(core.Note{Kind: core.Incomplete, Subject: reason})
}

// resolveDoubt starts the real runs of a doubtful failure. The caller holds the mutex.
func (s *session) resolveDoubt(ctx context.Context, f *Finding) {
	t := f.Test
	line := f.Line()
	line.Class = core.Doubtful // the search of a subtest may yet find it without the doubt
	t.doubted = append(t.doubted, line)
	if why := s.whyNotConfirm(ctx, f, false); why != "" {
		f.Real = notTried(why)
		s.settleDoubt(ctx, f)
		return
	}
	t.openDoubts++
	s.settling.Go(func() {
		result := s.confirm(ctx, f)
		s.locked(func() {
			t.openDoubts--
			f.Real = result
			s.settleDoubt(ctx, f)
			if t.openDoubts == 0 {
				s.removeRefutedPlans(t)
			}
		})
	})
}

func (s *session) settleDoubt(ctx context.Context, f *Finding) {
	t := f.Test
	if f.Real.Confirmed() || (f.FollowsFigures && !f.Real.Refuted()) {
		f.Class = core.Fails
		if t.addFinding(f) {
			s.report(ctx, t, []*Finding{f})
		}
		return
	}
	f.Class = core.Doubtful
	if f.FollowsFigures && f.Kept != "" {
		t.refutedPlans = append(t.refutedPlans, f.Kept)
		f.Kept = ""
	}
	t.simulateInPart(core.InDoubt(f.Violation) + f.Reason() + " (" + f.Real.String() + ")")
	if t.Doubtful == nil {
		t.Doubtful = f
	}
}

// removeRefutedPlans removes the plans that this search has kept for failures which the stock
// runtime has then refuted, since they would fail their tests. A real failure may share a file.
func (s *session) removeRefutedPlans(t *Test) {
	for _, path := range t.refutedPlans {
		if slices.ContainsFunc(s.findings(), func(f *Finding) bool { return f.Kept == path }) {
			continue
		}
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.Notes = append(s.Notes, "a plan was kept for a failure that is not confirmed, so delete it: "+err.Error())
		}
	}
	t.refutedPlans = nil
}
