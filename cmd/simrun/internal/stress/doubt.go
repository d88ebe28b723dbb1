package stress

// Tests of which a part is not simulated. Their search goes on, and a failure that may depend on
// that part counts if the stock runtime confirms it.

import (
	"context"

	core "github.com/fencepost-sim/fencepost/internal/stress"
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
		})
	})
}

func (s *session) settleDoubt(ctx context.Context, f *Finding) {
	t := f.Test
	if f.Real.Confirmed() {
		f.Class = core.Fails
		if t.addFinding(f) {
			s.report(ctx, t, []*Finding{f})
		}
		return
	}
	doubt := core.InDoubt(f.Violation)
	if f.Class == core.AlwaysFails {
		doubt = "its runs were ended where they read memory statistics, so some might not fail: "
	}
	t.simulateInPart(doubt + f.Reason() + " (" + f.Real.String() + ")")
	if t.Doubtful == nil {
		t.Doubtful = f
	}
}
