//go:build fencepost_integration

package programs

// A program can neither end its test nor change the machine.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/tests/harness/programs/internal/state"
)

func TestNoEndingHidesADoubleCharge(t *testing.T) {
	twins.NeedRuntime(t)
	for name, end := range map[string]func(){
		"syscall.Exit":   func() { syscall.Exit(0) },
		"unix.Exit":      func() { unix.Exit(0) },
		"a raw exit":     func() { _, _, _ = syscall.RawSyscall6(syscall.SYS_EXIT_GROUP, 0, 0, 0, 0, 0, 0) },
		"syscall.Exec":   func() { _ = syscall.Exec("/bin/true", []string{"true"}, nil) },
		"closing output": func() { _, _ = os.Stdout.Close(), syscall.Close(syscall.Stderr) },
		"replacing it":   func() { os.Stdout, _ = os.Create("log") },
	} {
		output := os.Stdout
		report, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
			charges := w.AtMostOnce("no order is charged twice")
			w.Serve("bank.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { charges.Did(nil, "order") }))
			w.Exec("billing", simtest.Program{Main: func() {
				_, _ = http.Post("http://bank.example/", "", nil)
				end()
			}})
		})
		if err != nil || len(report.Failures) == 0 || report.Failures[0].Violation.Property != "no order is charged twice" {
			t.Errorf("%s: %v, %v", name, report, err)
		}
		if err := errors.Join(errorOf(os.Stdout.Stat()), errorOf(os.Stderr.Stat())); err != nil || os.Stdout != output {
			t.Fatalf("%s has reached the test's output: %v", name, err)
		}
	}
}

func TestEveryWayToStandardOutputLeadsToTheTimeline(t *testing.T) {
	text := ""
	for _, output := range program(t, "", func() {
		_ = create("/dev/stdout", "1")
		_, _ = syscall.Write(syscall.Stderr, []byte("2"))
		_, _ = os.NewFile(uintptr(must(syscall.Dup(syscall.Stdout))), "copy").WriteString("3")
		os.Stdout.Close()
		fmt.Print("closed")
	}).Journal.Output {
		text += output.Text
	}
	if text != "123" {
		t.Errorf("got %q", text)
	}
}

func TestSettingsEndWithTheirProcess(t *testing.T) {
	settings := func() string {
		var files syscall.Rlimit
		err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files)
		_, umask, _ := strings.Cut(string(must(os.ReadFile("/proc/self/status"))), "Umask:")
		return fmt.Sprint(files, err, umask[:5], debug.SetMaxThreads(10000), os.Getenv("LEFT"))
	}
	before := settings()
	program(t, "", func() {
		syscall.Umask(0o007)
		debug.SetMaxThreads(9000)
		_, _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 999, Max: 999}), syscall.Setenv("LEFT", "over")
	})
	if after := settings(); after != before {
		t.Errorf("before: %s; after: %s", before, after)
	}
}

func TestWhatIsNotSimulatedIsRefusedAndNamed(t *testing.T) {
	bystander, fifo := exec.Command("sleep", "60"), filepath.Join(t.TempDir(), "fifo")
	if err := errors.Join(syscall.Mkfifo(fifo, 0o600), bystander.Start()); err != nil {
		t.Fatal(err)
	}
	for want, call := range map[string]func() error{
		"signal to a process outside":  func() error { return syscall.Kill(bystander.Process.Pid, syscall.SIGTERM) },
		"system call inotify_init1":    func() error { return errorOf(unix.InotifyInit1(0)) },
		"starts the subprocess true":   func() error { return errorOf(syscall.ForkExec("/bin/true", nil, nil)) },
		"replaces itself":              func() error { return syscall.Exec("/bin/true", nil, nil) },
		"socket or named pipe " + fifo: func() error { return errorOf(os.OpenFile(fifo, os.O_RDWR, 0)) },
		"creates the device":           func() error { return syscall.Mknod("null", syscall.S_IFCHR, int(unix.Mkdev(1, 3))) },
	} {
		var err error
		notes := strings.Join(program(t, "", func() { err = call() }).NotSimulated, "\n")
		if err == nil || !strings.Contains(notes, want) || !strings.Contains(notes, "at boundary_linux_test.go") {
			t.Errorf("want %q, got %v and %q", want, err, notes)
		}
	}
	if err := errors.Join(bystander.Process.Kill(), bystander.Wait()); err.Error() != "signal: killed" {
		t.Errorf("the bystander: %v", err)
	}
}

func TestAProcessOfGoControlsItsSubprocess(t *testing.T) {
	var err error
	line := make([]byte, 2)
	inProcess(t, func() {
		child := exec.Command("sh", "-c", "echo up; exec sleep 60")
		output := must(child.StdoutPipe())
		err = errors.Join(child.Start(), errorOf(output.Read(line)), syscall.Kill(child.Process.Pid, syscall.SIGTERM), child.Wait())
	})
	if fmt.Sprint(err) != "signal: terminated" || string(line) != "up" {
		t.Errorf("read %q: %v", line, err)
	}
}

func TestNoPathLeadsToARealFile(t *testing.T) {
	epoch := make([]syscall.Timeval, 2)
	descriptor := func(name string) int { return must(syscall.Open(name, syscall.O_RDONLY, 0)) }
	for name, probe := range map[string]func(decoys string){
		"a link that is moved up": func(decoys string) {
			_ = os.MkdirAll("a/b/c", 0o700)
			_, _ = os.Symlink("../../"+filepath.Base(decoys), "a/b/c/l"), os.Rename("a/b/c/l", "l")
			_ = create("l/file", "changed")
		},
		"a chain of links": func(decoys string) {
			_ = os.MkdirAll("a/b", 0o700)
			_, _ = os.Symlink("../..", "a/b/up"), os.Symlink("a/b/up/../../"+filepath.Base(decoys), "l")
			_ = os.RemoveAll("l/folder")
		},
		"the descriptor of a folder": func(decoys string) {
			_ = create(fmt.Sprintf("/dev/fd/%d/file", descriptor(decoys)), "changed")
			_ = os.Remove(fmt.Sprintf("/proc/self/fd/%d/link", descriptor(decoys)))
		},
		"the root of the process": func(decoys string) { _ = create("/proc/self/root"+decoys+"/file", "changed") },
		"dates": func(decoys string) {
			file := descriptor(decoys + "/file")
			_, _, _ = syscall.Futimes(file, epoch), unix.Futimes(file, make([]unix.Timeval, 2)), syscall.Utimes(decoys+"/folder", epoch)
			_, _, _ = syscall.Syscall6(syscall.SYS_UTIMENSAT, uintptr(file), 0, 0, 0, 0, 0)
		},
		"attributes": func(decoys string) {
			file := descriptor(decoys + "/file")
			_, _ = unix.Fchmod(file, 0o777), unix.Fchownat(file, "", os.Getuid(), os.Getgid(), unix.AT_EMPTY_PATH)
			_ = unix.Fsetxattr(file, "user.probe", []byte("x"), 0)
		},
		"a hard link": func(decoys string) {
			_ = unix.Linkat(unix.AT_FDCWD, decoys+"/link", unix.AT_FDCWD, "own", unix.AT_SYMLINK_FOLLOW)
			_ = create("own", "changed")
		},
		"a subprocess": func(decoys string) {
			if pid, err := syscall.ForkExec("/bin/sh", []string{"sh", "-c", `: >"$0"/new`, decoys}, nil); err == nil {
				_, _ = syscall.Wait4(pid, nil, 0, nil)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			decoys := makeDecoys(t)
			t.Setenv("TMPDIR", filepath.Dir(decoys)) // the disk is beside the decoys
			before, ended := fingerprint(decoys), false
			program(t, "", func() {
				probe(decoys)
				ended = true
			})
			if after := fingerprint(decoys); after != before || !ended {
				t.Errorf("ended: %t; before:\n%safter:\n%s", ended, before, after)
			}
		})
	}
}

func TestACheckFindsAFileByTheNameThatTheProgramUsed(t *testing.T) {
	decoys, content := makeDecoys(t), []byte(nil)
	once(t, simtest.Options{}, func(w *simtest.World) {
		w.Exec("a", simtest.Program{Main: func() { _ = create(decoys+"/link", "own") }})
		w.Finally("it reads", func() (err error) {
			content, err = w.Disk("a").ReadFile(decoys + "/link")
			return err
		})
	})
	if string(content) != "own" {
		t.Errorf("got %q", content)
	}
}

func TestOnlyAProgramIsNotUnderTest(t *testing.T) {
	var inProgram, inGo bool
	program(t, "", func() { inProgram = testing.Testing() })
	if inProcess(t, func() { inGo = testing.Testing() }); inProgram || !inGo {
		t.Errorf("testing.Testing is %t in a program, and %t in a process of World.Go", inProgram, inGo)
	}
}

func TestErrorVariablesThatChangeBelongToTheirProcess(t *testing.T) {
	for range 2 {
		var seen error
		var problems int
		program(t, "", func() {
			seen, state.ErrStarting = state.ErrStarting, nil
			problems = state.Problems.Add(seen)
		})
		if seen == nil || seen != state.ErrStarting || problems != 1 {
			t.Fatalf("the program saw %v and %d problems; the test has %v", seen, problems, state.ErrStarting)
		}
	}
}

func TestAPowerLossLeavesSimulatedDates(t *testing.T) {
	var ages []time.Duration
	program(t, "fault power-loss point=time.2s span=1s", func() {
		if _, err := os.Stat("damaged"); err == nil {
			for _, name := range []string{"damaged", "restored", "."} {
				ages = append(ages, time.Since(must(os.Stat(name)).ModTime()).Round(time.Second))
			}
			return
		}
		_, _ = create("damaged", "old"), create("restored", "old")
		syscall.Sync()
		time.Sleep(time.Second)
		_, _ = create("damaged", "unsynced"), os.Remove("restored")
		time.Sleep(time.Hour)
	})
	if fmt.Sprint(ages) != "[2s 3s 1s]" {
		t.Errorf("their ages are %v", ages)
	}
}

func TestAPowerLossReachesALargePreallocatedLog(t *testing.T) {
	head := make([]byte, 8)
	report := program(t, "fault power-loss point=time.1s span=1s", func() {
		log := must(os.OpenFile("log", os.O_RDWR|os.O_CREATE, 0o600))
		if n, _ := log.Read(head); n == 0 {
			_ = errors.Join(log.Truncate(8<<30), errorOf(log.WriteString("kept")), log.Sync(), errorOf(log.WriteString("lost")))
			time.Sleep(time.Hour)
		}
	})
	if string(head) != "kept\x00\x00\x00\x00" || report.NotSimulated != nil {
		t.Errorf("got %q, %q", head, report.NotSimulated)
	}
}

func TestAMappingEndsWithItsRunOrIsNamed(t *testing.T) {
	mapAll := func(name string) {
		must(syscall.Mmap(int(must(os.Open(name)).Fd()), 0, 1, syscall.PROT_READ, syscall.MAP_SHARED))
	}
	var table string
	report := once(t, simtest.Options{}, func(w *simtest.World) {
		w.Disk("a").WriteFile("table", []byte("rows"))
		table = w.Disk("a").Path("table")
		w.Go("a", func(context.Context, *simtest.Process) error {
			mapAll(table)
			return nil
		})
	})
	if count := held(t, table); count != 0 || report.NotSimulated != nil {
		t.Errorf("%d mappings are left; %q", count, report.NotSimulated)
	}
	contains(t, strings.Join(inProcess(t, func() { mapAll("doc.go") }).NotSimulated, "\n"), "leaves a file of the machine mapped")
}

func TestReachingAnotherHostsLoopbackIsNamed(t *testing.T) {
	for bound, named := range map[string]bool{"127.0.0.1:0": true, "localhost:80": true, ":80": false} {
		var address string
		err := errors.New("not dialed")
		report := once(t, simtest.Options{}, func(w *simtest.World) {
			w.Go("server", func(context.Context, *simtest.Process) error {
				address = must(net.Listen("tcp", bound)).Addr().String()
				time.Sleep(time.Minute)
				return nil
			})
			w.Go("client", func(context.Context, *simtest.Process) error {
				time.Sleep(time.Second)
				_, err = net.Dial("tcp", address)
				return nil
			})
		})
		if notes := fmt.Sprint(report.NotSimulated); err != nil || strings.Contains(notes, "bound to loopback") != named {
			t.Errorf("%s: %v, %s", bound, err, notes)
		}
	}
}

func TestRunsThatOverlapGetTheSameRandomNumbers(t *testing.T) {
	var numbers []int
	main := func() {
		_ = create("file", "x")
		numbers = append(numbers, rand.Int())
	}
	program(t, "", func() {
		main()
		simos.Outside(func() { program(t, "", main) }) // while this run's disk exists
	})
	if len(numbers) != 2 || numbers[0] != numbers[1] {
		t.Errorf("got %v", numbers)
	}
}
