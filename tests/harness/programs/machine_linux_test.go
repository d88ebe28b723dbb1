//go:build fencepost_integration

package programs

// What connects a simulation with the real machine.

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"
	"weak"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

// inProcess runs a function in a process of World.Go.
func inProcess(t *testing.T, run func()) *simtest.Report {
	t.Helper()
	return once(t, simtest.Options{}, func(w *simtest.World) {
		w.Go("a", func(context.Context, *simtest.Process) error {
			run()
			return nil
		})
	})
}

func verifiesFrom(notBefore time.Time) error {
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: notBefore, NotAfter: notBefore.AddDate(1, 0, 0)}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	certificate := must(x509.ParseCertificate(must(x509.CreateCertificate(nil, template, template, key.Public(), key))))
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	_, err := certificate.Verify(x509.VerifyOptions{Roots: roots})
	return err
}

func TestACertificateOfTodayIsValid(t *testing.T) {
	today := time.Now()
	var made, future, early error
	inProcess(t, func() {
		made, future, early = verifiesFrom(today), verifiesFrom(today.AddDate(0, 0, 1)), verifiesFrom(time.Now().Add(time.Minute))
	})
	if made != nil || future == nil || early == nil {
		t.Errorf("of today: %v; of tomorrow: %v; a minute ahead of the simulation: %v", made, future, early)
	}
}

func TestFinalizersOfASimulationNeverRun(t *testing.T) {
	inProcess(t, func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		ctx.Done()
		runtime.AddCleanup(new([64]byte), func(cancel context.CancelFunc) { cancel() }, cancel)
		never := make(chan bool)
		runtime.SetFinalizer(new([64]byte), func(*[64]byte) { never <- true })
		runtime.GC()
		time.Sleep(time.Second)
	})
	ran := make(chan bool)
	runtime.SetFinalizer(new([64]byte), func(*[64]byte) { close(ran) })
	for runtime.GC(); ; runtime.GC() { // a blocked finalizer would keep this one from running
		select {
		case <-ran:
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func TestOnlyAnExplicitCollectionClearsWeakPointers(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(1))
	inProcess(t, func() {
		used := new([64]byte)
		early, late := weak.Make(new([64]byte)), weak.Make(used)
		churn := func() {
			for range 256 {
				garbage = make([]byte, 1<<20)
			}
		}
		if churn(); early.Value() == nil {
			t.Error("a collection in the background has cleared a weak pointer")
		}
		runtime.GC()
		runtime.KeepAlive(used)
		if churn(); early.Value() != nil || late.Value() == nil {
			t.Errorf("after runtime.GC, the unused object is at %p, and the used one at %p", early.Value(), late.Value())
		}
	})
}

var garbage []byte

func TestWhatReachesTheMachineIsNamed(t *testing.T) {
	foreign := must(os.Create(filepath.Join(t.TempDir(), "log")))
	defer foreign.Close()
	for want, run := range map[string]func(){
		"starts the subprocess true, at machine_linux_test.go": func() { _ = exec.Command("true").Run() },
		"raw system call eventfd2, at machine_linux_test.go": func() {
			descriptor, _, _ := syscall.RawSyscall(syscall.SYS_EVENTFD2, 0, 0, 0)
			_ = syscall.Close(int(descriptor))
		},
		"a file that no process has opened": func() { _, _ = foreign.WriteString("x") },
		"uses a Unix socket":                func() { _, _ = net.Listen("unixpacket", filepath.Join(filepath.Dir(foreign.Name()), "socket")) },
	} {
		if notes := inProcess(t, run).NotSimulated; len(notes) != 1 || !strings.Contains(notes[0], want) {
			t.Errorf("want %q, got %q", want, notes)
		}
	}
}

// depending returns a program that does its job only if need succeeds, and its file can be written.
func depending(need func() error) func(*simtest.World) {
	return func(w *simtest.World) {
		done := w.AtLeastOnce("the job is done", "job")
		w.Exec("a", simtest.Program{Main: func() {
			if need() == nil && create("job", "x") == nil {
				done.Did(nil, "job")
			}
		}})
	}
}

func TestARefusedCallIsNotTheUsersViolation(t *testing.T) {
	twins.NeedRuntime(t)
	socket := filepath.Join(t.TempDir(), "socket")
	listen := func() error {
		_, err := net.Listen("unixpacket", socket)
		return err
	}
	for want, need := range map[string]func() error{
		"not simulated: a process uses a Unix socket":         listen,
		"starts the subprocess sh":                            func() error { return exec.Command("sh").Run() }, // not found
		"not simulated: a process starts the subprocess true": func() error { return exec.Command("/bin/true").Run() },
	} {
		_, err := simtest.Explore(simtest.Options{}, depending(need))
		if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	optional := depending(func() error {
		_ = listen()
		return nil
	})
	for _, plan := range []string{"", "fault io-error point=file.write"} {
		if report, err := simtest.Explore(simtest.Options{Plan: plan}, optional); err != nil || len(report.Failures) == 0 {
			t.Errorf("plan %q: an optional socket hides the program's own bug: %v", plan, err)
		}
	}
}

func TestOnlyADeliberatePanicIsExcusedByAFailedDisk(t *testing.T) {
	for _, c := range []struct {
		plan     string
		main     func()
		findings int
	}{
		{"fault io-error point=file.open", func() { must(os.Create("x")) }, 0},
		{"fault io-error point=file.open", func() {
			file, _ := os.Create("x")
			_ = file.Name()
		}, 1},
		{"", func() { must(os.Create("missing/x")) }, 1},
	} {
		report := once(t, simtest.Options{Plan: c.plan}, func(w *simtest.World) { w.Exec("a", simtest.Program{Main: c.main}) })
		if len(report.Failures) != c.findings {
			t.Errorf("plan %q: want %d findings, got %v", c.plan, c.findings, report.Failures)
		}
	}
}

func TestAReadBeyondAMappedFileEndsOnlyItsProcess(t *testing.T) {
	var read byte
	report := inProcess(t, func() {
		memory := must(syscall.Mmap(int(must(os.Open("doc.go")).Fd()), 0, 1<<20, syscall.PROT_READ, syscall.MAP_SHARED))
		go func() { read = memory[len(memory)-1] }()
		time.Sleep(time.Second)
	})
	if len(report.Failures) != 1 || !strings.Contains(report.Failures[0].Violation.What, "invalid memory address") {
		t.Errorf("read %d: %v", read, report.Failures)
	}
}

func TestAnErrorWithATemporaryPathReplays(t *testing.T) {
	hash := func() string {
		name := filepath.Join(t.TempDir(), "x")
		return once(t, simtest.Options{Plan: "fault io-error point=file.write"}, func(w *simtest.World) {
			w.Go("a", func(context.Context, *simtest.Process) error { return create(name, "x") })
		}).Journal.Hash()
	}
	if first, second := hash(), hash(); first != second {
		t.Error("the journals differ")
	}
}

func TestParallelRunsCanStartSubprocesses(t *testing.T) {
	twins.NeedRuntime(t)
	err := explore.Each(200, func(int) error {
		var out []byte
		_, err := simtest.Explore(simtest.Options{Plan: "\n"}, func(w *simtest.World) {
			w.Go("a", func(context.Context, *simtest.Process) (err error) {
				out, err = exec.Command("echo", "real").Output()
				return err
			})
		})
		if string(out) != "real\n" {
			return errors.Join(errors.New("the output is "+string(out)), err)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestARootIsClosedWithItsProcessAndOnlyOnce(t *testing.T) {
	var root *os.Root
	inProcess(t, func() { root = must(os.OpenRoot(".")) })
	var others []*os.File // one of them has the root's descriptor now
	for range 8 {
		others = append(others, must(os.Open("doc.go")))
	}
	if _, err := root.Stat("doc.go"); !errors.Is(err, os.ErrClosed) || root.Close() != nil {
		t.Errorf("the root is still open: %v", err)
	}
	for _, other := range others {
		if err := other.Close(); err != nil {
			t.Error(err)
		}
	}
}
