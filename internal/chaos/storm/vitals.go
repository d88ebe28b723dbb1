package storm

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
)

// Vitals is a process's resource usage. Unknown values are zero: memory and files need Linux, and
// goroutines the built-in worker.
type Vitals struct {
	Memory     int // resident, in MB
	Files      int // file descriptors
	Goroutines int
}

// vitalsOf samples a program, to detect leaks. It returns zero for nil, and while it is down.
func vitalsOf(program *rig.Program) Vitals {
	if program == nil {
		return Vitals{}
	}
	p := player.ProcessOf(program)
	if p == nil {
		return Vitals{}
	}
	folder := fmt.Sprintf("/proc/%d", p.ID())
	files, _ := filepath.Glob(folder + "/fd/*") // the pattern is valid
	return Vitals{Memory: resident(folder) / 1024, Files: len(files), Goroutines: p.Goroutines()}
}

// resident returns a process's resident memory in kB, or zero if it has exited.
func resident(folder string) (kilobytes int) {
	status, _ := os.ReadFile(folder + "/status")
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	_, _ = fmt.Sscan(rest, &kilobytes)
	return kilobytes
}

// Grown describes the resources whose use grew significantly over the samples. It ignores the first
// sample, taken during warm-up.
func Grown(samples []Vitals) (what []string) {
	const minSamples = 6
	if len(samples) < minSamples {
		return nil
	}
	third := len(samples) / 3
	for _, resource := range []struct {
		name  string
		of    func(Vitals) int
		slack int
	}{
		{"MB of memory", func(v Vitals) int { return v.Memory }, 20},
		{"file descriptors", func(v Vitals) int { return v.Files }, 10},
		{"goroutines", func(v Vitals) int { return v.Goroutines }, 30},
	} {
		early, late := minOf(samples[1:1+third], resource.of), minOf(samples[len(samples)-third:], resource.of)
		if late > early+early/2+resource.slack {
			what = append(what, fmt.Sprintf("%s: at least %d in the beginning, and at least %d in the end", resource.name, early, late))
		}
	}
	return what
}

// minOf takes the minimum, to ignore short spikes.
func minOf(samples []Vitals, of func(Vitals) int) int {
	smallest := of(samples[0])
	for _, sample := range samples {
		smallest = min(smallest, of(sample))
	}
	return smallest
}
