package watchdog

import (
	"context"
	"os"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
)

// WithPlanLabels runs a world with the seed and plan as goroutine labels. An unrecovered panic ends
// the program before a failure can be printed, but Go's traceback shows the labels.
func WithPlanLabels(plan faults.Plan, seed uint64, run func()) {
	if plan.Machine != nil {
		// Stress reports its own panics, and a long label would slow down runtime.Stack.
		run()
		return
	}
	showLabels()
	labels := pprof.Labels("simtest.Options.Seed", strconv.FormatUint(seed, 10), "simtest.Options.Plan", plan.String())
	pprof.Do(context.Background(), labels, func(context.Context) { run() })
}

// showLabels enables labels in tracebacks, unless GODEBUG already has that setting.
var showLabels = sync.OnceFunc(func() {
	const setting = "tracebacklabels="
	if given := os.Getenv("GODEBUG"); !strings.Contains(given, setting) {
		// If this fails, only the labels are missing.
		_ = os.Setenv("GODEBUG", strings.TrimPrefix(given+","+setting+"1", ","))
	}
})
