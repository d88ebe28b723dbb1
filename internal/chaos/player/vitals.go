package player

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Vitals is a process's resource usage. Unknown values are zero: memory and files need Linux, and
// goroutines the reference worker.
type Vitals struct {
	Memory     int // resident, in MB
	Files      int // file descriptors
	Goroutines int
}

// vitals samples the worker that is never killed, to detect leaks. It returns zero if there is
// none.
func (r *run) vitals() (v Vitals) {
	for _, p := range r.processes {
		l := p.alive(0)
		if !p.neverKilled || l == nil {
			continue
		}
		folder := fmt.Sprintf("/proc/%d", l.command.Process.Pid)
		v.Memory = resident(folder) / 1024
		files, _ := filepath.Glob(folder + "/fd/*") // the pattern is valid
		v.Files = len(files)
		v.Goroutines = int(l.goroutines.Load())
	}
	return v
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
