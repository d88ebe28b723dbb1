package worker

// The worker's side of the supervision.

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

var (
	folder string // "" while no supervisor could read it
	deaths []Death
	crash  *os.File // the runtime has its descriptor, so it must stay open

	mutex  sync.Mutex
	idle   []*os.File // for announcements
	opened int
	ended  *os.File
	// unwritten has the lines for ended that precede its creation.
	unwritten []byte
	searches  = map[string]int{} // by test
	// exclusive keeps other runs from being under way while a suspect is.
	exclusive sync.RWMutex
)

// Join makes this process a worker if a supervisor has started it, and reports whether it is one.
func Join() (bool, error) {
	if folder != "" || os.Getenv(folderVariable) == "" {
		return folder != "", nil
	}
	shared := os.Getenv(folderVariable)
	_ = os.Unsetenv(folderVariable) // a test may start its binary again
	known, err := os.ReadFile(filepath.Join(shared, deathsFile))
	if err != nil {
		return true, err
	}
	if err := json.Unmarshal(known, &deaths); err != nil {
		return true, err
	}
	hooks.Runtime.OnTestEnd(recordEnd)
	return true, writeTo(shared, nil)
}

// writeTo makes this process record its runs, its ended tests and its fatal error in a folder. The
// runtime calls afterCrash, unless it is nil, when it has written the report.
func writeTo(shared string, afterCrash func()) (err error) {
	mutex.Lock()
	defer mutex.Unlock()
	ended, err = os.OpenFile(filepath.Join(shared, endedFile), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if _, err := ended.Write(unwritten); err != nil {
		return err
	}
	crash, err = os.Create(filepath.Join(shared, crashFile))
	if err != nil {
		return err
	}
	folder = shared
	hooks.Runtime.OnCrash(crash.Fd(), afterCrash)
	return nil
}

// recordEnd notes a top-level test that the next worker need not run.
func recordEnd(name string, failed bool) {
	mutex.Lock()
	defer mutex.Unlock()
	// Under -count, each repetition gives its searches the same names, and so knows their deaths.
	maps.DeleteFunc(searches, func(test string, _ int) bool { return test == name || strings.HasPrefix(test, name+"/") })
	if ended == nil {
		unwritten = fmt.Appendln(unwritten, name, failed)
		return
	}
	fmt.Fprintln(ended, name, failed)
}

// NextSearch names the caller's next search in a way that holds in the next worker too.
func NextSearch() string {
	beforeSearch()
	if folder == "" {
		return ""
	}
	test := hooks.Runtime.Switches.Self().Test
	mutex.Lock()
	defer mutex.Unlock()
	searches[test]++
	return fmt.Sprint(test, " ", searches[test])
}

// Fatal returns the death that a run of the search has caused, or nil. First it passes the
// suspected runs to try, which must announce them, or simpler ones. So Fatal may not return.
func Fatal(search string, try func(suspects []Run)) *Death {
	ofSearch := func(run Run) bool { return run.Search == search }
	if i := slices.IndexFunc(deaths, func(d Death) bool { return d.Confirmed && ofSearch(d.Runs[0]) }); i >= 0 {
		return &deaths[i]
	}
	var suspects []Run
	for _, d := range deaths {
		for _, run := range d.Runs {
			if run.alone = true; ofSearch(run) {
				suspects = append(suspects, run)
			}
		}
	}
	try(suspects)
	return nil
}

// Announce tells the supervisor of a run, until done is called.
func Announce(run Run) (done func()) {
	if folder == "" {
		return func() {}
	}
	var lock sync.Locker = &exclusive
	if !run.alone {
		lock = exclusive.RLocker()
	}
	lock.Lock()
	file := announcementFile()
	// If a write fails, a death has no plan, as without a supervisor.
	_, _ = file.WriteAt(fmt.Appendf(nil, "%t\n%s\n%d\n%s\x00", run.alone, run.Search, run.Seed, run.Plan), 0)
	return func() {
		if run.alone {
			runtime.GC() // only the collector notices a wild pointer
		}
		_, _ = file.WriteAt([]byte{0}, 0)
		mutex.Lock()
		defer mutex.Unlock()
		idle = append(idle, file)
		lock.Unlock()
	}
}

func announcementFile() (file *os.File) {
	mutex.Lock()
	defer mutex.Unlock()
	if last := len(idle) - 1; last >= 0 {
		file, idle = idle[last], idle[:last]
		return file
	}
	opened++
	file, _ = os.Create(filepath.Join(folder, fmt.Sprint(runFiles, opened))) // writes to nil fail
	return file
}

func parseAnnouncement(text string) (run Run, is bool) {
	text, _, _ = strings.Cut(text, "\x00")
	parts := strings.SplitN(text, "\n", 4)
	if len(parts) < 4 {
		return run, false
	}
	seed, err := strconv.ParseUint(parts[2], 10, 64)
	return Run{parts[1], seed, parts[3], parts[0] == "true"}, err == nil
}
