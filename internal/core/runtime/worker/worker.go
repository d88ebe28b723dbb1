package worker

// The worker's side of the supervision.

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

var (
	// create makes a file for the supervisor. It is nil while no supervisor could read one.
	create func(name string) (*os.File, error)
	deaths []Death
	crash  *os.File // the runtime has its descriptor, so it must stay open
	// crashDescriptor is that descriptor, since a dying runtime cannot call crash.Fd.
	crashDescriptor uintptr

	mutex  sync.Mutex
	idle   []*os.File // for announcements
	opened int
	ended  *os.File
	// unwritten has the lines for ended that precede its creation.
	unwritten []byte
	searches  = map[string]int{} // by test
	// exclusive keeps other runs from being under way while a suspect is.
	exclusive sync.RWMutex
	suspect   atomic.Pointer[announcement]
)

// Join makes this process a worker if a supervisor has started it, and reports whether it is one.
func Join() (bool, error) {
	if create != nil || os.Getenv(folderVariable) == "" {
		return create != nil, nil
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
	inFolder := func(name string) (*os.File, error) {
		return os.OpenFile(filepath.Join(shared, name), os.O_WRONLY|os.O_CREATE, 0o600)
	}
	return true, writeTo(inFolder, nil)
}

// writeTo makes this process record its runs, its ended tests and its fatal error in the files
// that open returns. The runtime calls afterCrash, unless it is nil, after writing its report.
func writeTo(open func(name string) (*os.File, error), afterCrash func()) (err error) {
	mutex.Lock()
	defer mutex.Unlock()
	ended, err = open(endedFile)
	if err != nil {
		return err
	}
	if _, err := ended.Seek(0, io.SeekEnd); err != nil { // earlier workers have written to it
		return err
	}
	if _, err := ended.Write(unwritten); err != nil {
		return err
	}
	crash, err = open(crashFile)
	if err != nil {
		return err
	}
	create = open
	crashDescriptor = crash.Fd()
	hooks.Runtime.OnCrash(crashDescriptor, afterCrash)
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
	if create == nil {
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
	if create == nil {
		return func() {}
	}
	var lock sync.Locker = &exclusive
	if !run.alone {
		lock = exclusive.RLocker()
	}
	lock.Lock()
	file := announcementFile()
	announced := &announcement{run, file}
	announced.write()
	if run.alone {
		suspect.Store(announced)
	}
	return func() {
		if run.alone {
			suspect.Store(nil)
			runtime.GC() // only the collector notices a wild pointer
		}
		_, _ = file.WriteAt([]byte{0}, 0)
		mutex.Lock()
		defer mutex.Unlock()
		idle = append(idle, file)
		lock.Unlock()
	}
}

// NoteMeasuring tells the supervisor that a suspected run reads memory statistics with the named
// function. Those are not simulated, and may be the cause of its death.
func NoteMeasuring(function string) {
	if announced := suspect.Load(); announced != nil {
		announced.run.Measured = function
		announced.write()
	}
}

// announcement is a run, with the file that tells the supervisor of it.
type announcement struct {
	run  Run
	file *os.File
}

// write ignores an error. Then a death has no plan, as without a supervisor.
func (a *announcement) write() {
	run := a.run
	_, _ = a.file.WriteAt(fmt.Appendf(nil, "%t\n%s\n%d\n%s\n%s\x00", run.alone, run.Search, run.Seed, run.Measured, run.Plan), 0)
}

func announcementFile() (file *os.File) {
	mutex.Lock()
	defer mutex.Unlock()
	if last := len(idle) - 1; last >= 0 {
		file, idle = idle[last], idle[:last]
		return file
	}
	opened++
	file, _ = create(fmt.Sprint(runFiles, opened)) // writes to nil fail
	return file
}

func parseAnnouncement(text string) (run Run, is bool) {
	text, _, _ = strings.Cut(text, "\x00")
	parts := strings.SplitN(text, "\n", 5)
	if len(parts) < 5 {
		return run, false
	}
	seed, err := strconv.ParseUint(parts[2], 10, 64)
	return Run{Search: parts[1], Seed: seed, Measured: parts[3], Plan: parts[4], alone: parts[0] == "true"}, err == nil
}
