package simtest

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// discountStorage keeps a search on real files from passing for a test of storage. A power loss may
// have been injected, but has left those files as they were.
func (r *Report) discountStorage(options Options) {
	for _, note := range r.NotSimulated {
		if !strings.HasPrefix(note, simos.UntestedStorage) {
			continue
		}
		if r.NotTried != nil {
			for _, kind := range []faults.Kind{faults.PowerLoss, faults.TornFirstWrite} {
				delete(r.Tried, kind)
				delete(r.InWorkload, kind)
				r.NotTried[kind] = "the files are real"
			}
		}
		if testing.Testing() && !testing.Verbose() { // with -v, the log has it
			options.progress(note)
		}
	}
}
