package window

import "github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"

// Restarted returns the write by which a program has done a harm when it started again.
func (t *Trace) Restarted(harm Harm) Window {
	write := first(t.steps, func(s *step) bool {
		return s.life > 1 && s.changes && s.Backend != faultspec.Network && harm.isAbout(s)
	})
	if write == nil {
		return Window{}
	}
	return t.window("if "+write.Process+" starts again, it makes this call", write, nil, done(write))
}
