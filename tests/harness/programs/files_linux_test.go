//go:build fencepost_integration

package programs

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

var locks = map[string]func(file *os.File, wait bool) error{
	"flock": func(file *os.File, wait bool) error {
		if wait {
			return syscall.Flock(int(file.Fd()), syscall.LOCK_EX)
		}
		return syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	},
	"fcntl": func(file *os.File, wait bool) error {
		if wait {
			return syscall.FcntlFlock(file.Fd(), syscall.F_SETLKW, &syscall.Flock_t{Type: syscall.F_WRLCK})
		}
		return syscall.FcntlFlock(file.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK})
	},
}

// openMapped maps the file, as bbolt does. On Linux that keeps a lock beyond the file's Close.
func openMapped(name string) (*os.File, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err == nil {
		_, err = syscall.Mmap(int(file.Fd()), 0, 1, syscall.PROT_READ, syscall.MAP_SHARED)
	}
	return file, err
}

func TestALockExcludesOthersUntilItsProcessDies(t *testing.T) {
	for kind, lock := range locks {
		name, history := filepath.Join(t.TempDir(), "lock"), ""
		once(t, simtest.Options{Plan: "fault crash process=a point=time.5s"}, func(w *simtest.World) {
			for i, process := range []string{"a", "b"} {
				w.Go(process, func(context.Context, *simtest.Process) error {
					time.Sleep(time.Duration(i) * time.Second)
					file, err := openMapped(name)
					if err != nil {
						return err
					}
					history += fmt.Sprintln(process, "tries:", lock(file, false))
					history += fmt.Sprintln(process, "waits:", lock(file, true), time.Now().Second())
					time.Sleep(time.Minute)
					return nil
				})
			}
		})
		want := "a tries: <nil>\na waits: <nil> 0\nb tries: resource temporarily unavailable\nb waits: <nil> 5\n"
		if history != want {
			t.Errorf("%s:\n%s", kind, history)
		}
	}
}

func TestAnyCloseReleasesTheFcntlLocksOfAProcess(t *testing.T) {
	name, results := filepath.Join(t.TempDir(), "lock"), []error(nil)
	once(t, simtest.Options{}, func(w *simtest.World) {
		w.Go("a", func(context.Context, *simtest.Process) error {
			first, _ := os.Create(name)
			second, _ := os.Create(name)
			results = append(results, locks["fcntl"](first, false), locks["fcntl"](second, false), second.Close())
			time.Sleep(time.Minute)
			return nil
		})
		w.Go("b", func(context.Context, *simtest.Process) error {
			time.Sleep(time.Second)
			file, _ := os.Create(name)
			results = append(results, locks["fcntl"](file, false))
			return nil
		})
	})
	if len(results) != 4 || errors.Join(results...) != nil {
		t.Errorf("got %v", results)
	}
}

// held counts the test binary's descriptors and mappings of files in a folder.
func held(t *testing.T, folder string) (count int) {
	t.Helper()
	descriptors, err := filepath.Glob("/proc/self/fd/*")
	mappings, mappingsErr := os.ReadFile("/proc/self/maps")
	if err = errors.Join(err, mappingsErr); err != nil {
		t.Fatal(err)
	}
	for _, descriptor := range descriptors {
		if target, _ := os.Readlink(descriptor); strings.HasPrefix(target, folder) {
			count++
		}
	}
	return count + strings.Count(string(mappings), folder)
}

var leakRuns = flag.Int("leak-runs", 300, "runs after which no descriptor may be left")

func TestRunsLeakNoDescriptorMappingOrDisk(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("TMPDIR", folder)
	opened, plans := 0, []string{"", "fault crash point=file.write", "fault power-loss point=file.write position=after"}
	runs := *leakRuns
	for i := range runs {
		once(t, simtest.Options{Plan: plans[i%len(plans)]}, func(w *simtest.World) {
			name := w.Disk("a").Path("data")
			w.Go("a", func(context.Context, *simtest.Process) error {
				file, err := openMapped(name)
				if err != nil {
					return err
				}
				_, rawErr := syscall.Open(name, syscall.O_RDONLY, 0)
				if err = errors.Join(rawErr, locks["fcntl"](file, false)); err == nil {
					opened++
					_, err = file.WriteString("x")
				}
				return err
			})
		})
	}
	left, err := os.ReadDir(folder)
	if count := held(t, folder); opened != runs || count != 0 || len(left) != 0 || err != nil {
		t.Errorf("%d runs opened a file; %d descriptors and mappings and %d disks are left: %v", opened, count, len(left), err)
	}
}

func TestAProgramChangesNoFileOutsideItsDisk(t *testing.T) {
	machine := t.TempDir()
	for _, name := range []string{"read", "changed", "removed", "linked"} {
		if err := create(filepath.Join(machine, name), "real"); err != nil {
			t.Fatal(err)
		}
	}
	// The program sees the machine's temporary folder, so the name must be one that is free there.
	temporary := filepath.Base(filepath.Dir(machine)) + ".txt"
	var seen, checked []string
	main := func() {
		read := func(name string) {
			content, err := os.ReadFile(name)
			seen = append(seen, fmt.Sprint(string(content), " ", errors.Is(err, fs.ErrNotExist)))
		}
		err := errors.Join(create(machine+"/changed", "own"), os.Remove(machine+"/removed"), create(machine+"/new", "own"),
			os.Symlink(machine+"/linked", "link"), create("link", "own"), os.MkdirAll("/var/lib/app", 0o700),
			create("/var/lib/app/state", "own"), create("../../../up", "own"), create(filepath.Join(os.TempDir(), temporary), "own"))
		for _, name := range []string{"/read", "/changed", "/removed", "/linked"} {
			read(machine + name)
		}
		read("conf/seeded")
		read("doc.go")
		folder, _ := os.Getwd()
		seen = append(seen, fmt.Sprint(folder, " ", err), tree(machine))
	}
	report := once(t, simtest.Options{}, func(w *simtest.World) {
		w.Disk("a").CopyFS("conf", fstest.MapFS{"seeded": {Data: []byte("seed")}})
		w.Exec("a", simtest.Program{Main: main})
		w.Finally("its disk has the files", func() error {
			for _, name := range []string{machine + "/new", "/var/lib/app/state", "/up", "/tmp/" + temporary} {
				content, _ := w.Disk("a").ReadFile(name)
				checked = append(checked, string(content))
			}
			return nil
		})
	})
	want := []string{"real false", "own false", " true", "own false", "seed false", " true", "/disk <nil>"}
	want = append(want, "changed=own linked=own new=own read=real")
	if !slices.Equal(seen, want) || strings.Join(checked, " ") != "own own own own" {
		t.Errorf("the program saw %q, and the check %q", seen, checked)
	}
	if got := tree(machine); got != "changed=real linked=real read=real removed=real" {
		t.Errorf("the machine has %s", got)
	}
	contains(t, strings.Join(report.NotSimulated, "\n"), "looks for doc.go", "World.Disk")
}

// tree lists the files below a folder with their content.
func tree(folder string) string {
	var all []string
	_ = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if content, _ := os.ReadFile(path); err == nil && path != folder {
			all = append(all, path[len(folder)+1:]+"="+string(content))
		}
		return nil
	})
	return strings.Join(all, " ")
}

// randomOperations returns the results of seeded operations below a folder.
func randomOperations(folder string, seed uint64) (results []string) {
	random := rand.New(rand.NewPCG(seed, 0))
	name := func() string { return folder + [...]string{"/a", "/b", "/d", "/d/a", "/d/e", "/d/e/a"}[random.IntN(6)] }
	operations := []func() error{
		func() error { return create(name(), fmt.Sprint(random.IntN(1000))) },
		func() error { return os.Mkdir(name(), 0o700) },
		func() error { return os.MkdirAll(name(), 0o700) },
		func() error { return os.Rename(name(), name()) },
		func() error { return os.Remove(name()) },
		func() error { return os.RemoveAll(name()) },
		func() error { return os.Link(name(), name()) },
		func() error { return os.Truncate(name(), random.Int64N(5)) },
		func() error { return syncPath(name()) },
		func() error {
			file, err := os.OpenFile(name(), [...]int{os.O_RDWR, os.O_RDONLY, os.O_WRONLY | os.O_CREATE | os.O_EXCL}[random.IntN(3)], 0o600)
			if err == nil {
				_, err = file.WriteAt([]byte("at"), random.Int64N(5))
				file.Close()
			}
			return err
		},
	}
	for range 60 {
		i := random.IntN(len(operations))
		errno, _ := errors.AsType[syscall.Errno](operations[i]())
		results = append(results, fmt.Sprintf("operation %d: errno %d, then %q", i, errno, tree(folder)))
	}
	return results
}

func TestFilesBehaveAsOnTheMachine(t *testing.T) {
	for seed := range uint64(20) {
		want, got := randomOperations(t.TempDir(), seed), []string(nil)
		once(t, simtest.Options{}, func(w *simtest.World) {
			w.Exec("a", simtest.Program{Main: func() { got = randomOperations("/disk", seed) }})
		})
		for i := range want {
			if i >= len(got) || got[i] != want[i] {
				t.Fatalf("seed %d, step %d: want %s, got %q", seed, i, want[i], got[min(i, len(got)):])
			}
		}
	}
}

func TestAFileIsDatedByTheSimulatedClock(t *testing.T) {
	var ages []time.Duration
	once(t, simtest.Options{}, func(w *simtest.World) {
		w.Exec("a", simtest.Program{Main: func() {
			_ = errors.Join(create("file", "x"), os.Mkdir("folder", 0o700))
			time.Sleep(3 * time.Second)
			for _, name := range []string{"file", "folder", "."} {
				ages = append(ages, time.Since(must(os.Stat(name)).ModTime()))
			}
		}})
	})
	if fmt.Sprint(ages) != "[3s 3s 3s]" {
		t.Errorf("their ages are %v", ages)
	}
}

func TestAStalledWriteBlocksNoOtherGoroutine(t *testing.T) {
	var content []byte
	once(t, simtest.Options{Plan: "fault stall point=file.write span=2s"}, func(w *simtest.World) {
		w.Exec("a", simtest.Program{Main: func() {
			file, _ := os.Create("log")
			time.AfterFunc(time.Second, func() { _, _ = file.WriteString("second ") })
			_, _ = file.WriteString("first ")
			content, _ = os.ReadFile("log")
		}})
	})
	if string(content) != "second first " {
		t.Errorf("got %q", content)
	}
}

func TestMisusedDisksAreRefused(t *testing.T) {
	twins.NeedRuntime(t)
	for want, build := range map[string]func(*simtest.World){
		"more than 1000 bytes to files":    func(w *simtest.World) { w.LimitWrites(1000) },
		`World.Disk("b") names no process`: func(w *simtest.World) { w.Disk("b") },
		"World.LimitWrites(0)":             func(w *simtest.World) { w.LimitWrites(0) },
		`World.Disk("a").CopyFS("x")`:      func(w *simtest.World) { w.Disk("a").CopyFS("x", os.DirFS("missing")) },
	} {
		_, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
			build(w)
			w.Exec("a", simtest.Program{Main: func() { _ = create("big", strings.Repeat("x", 1001)) }})
		})
		if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %s, got %v", want, err)
		}
	}
}
