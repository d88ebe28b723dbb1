package rig

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestAWorkerIsStarvedIfAThreadOfItsChildWaitsForMostOfAWindow(t *testing.T) {
	const window = 200 * time.Millisecond
	proc := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(proc, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	write("7/task/7/schedstat", "10 20 3\n")
	write("7/task/7/children", "8 ")
	sample := func(waited time.Duration) cpuWaits {
		write("8/task/9/schedstat", fmt.Sprintf("5 %d 1\n", waited))
		waits := cpuWaits{}
		waits.addProcess(filepath.Join(proc, "7"))
		return waits
	}
	earlier := sample(time.Second)
	if got := earlier.starvation(nil, window); got != 0 {
		t.Errorf("want no starvation in a first sample, got %v", got)
	}
	for waited, want := range map[time.Duration]time.Duration{window / 2: 0, window: window} {
		if got := sample(time.Second+waited).starvation(earlier, window); got != want {
			t.Errorf("after a wait of %v: want %v, got %v", waited, want, got)
		}
	}
}
