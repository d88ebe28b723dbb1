//go:build fencepost_integration

package programs

import (
	"context"
	"errors"
	"fmt"
	"io"
	stdlog "log"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// tool is a command with one behaviour for each first argument.
func tool() {
	switch os.Args[1] {
	case "upper":
		fmt.Print(strings.ToUpper(string(must(io.ReadAll(os.Stdin)))), os.Args[2:], os.Getenv("MODE"), must(os.Getwd()))
	case "fail":
		stdlog.SetFlags(0)
		stdlog.Print("no such ref")
		os.Exit(3)
	case "trap":
		stop := make(chan os.Signal, 1)
		signal.Notify(stop, syscall.SIGTERM)
		fmt.Print(<-stop)
	case "call":
		must(must(net.Dial("unix", "parent.sock")).Write([]byte("hello")))
	case "late":
		time.Sleep(3 * time.Second)
		must(0, create("late", "x"))
	case "nest":
		inner := exec.Command("tool", os.Args[3:]...)
		inner.Stdout, inner.SysProcAttr = os.Stdout, new(syscall.SysProcAttr)
		if os.Args[2] == "bound" {
			inner.SysProcAttr.Pdeathsig = syscall.SIGKILL
		}
		_ = inner.Run()
	case "raw":
		first := make([]byte, 2)
		must(syscall.Read(0, first))
		must(syscall.Write(1, first))
		must(must(os.OpenFile("/dev/stdout", os.O_WRONLY, 0)).Write(must(os.ReadFile("/dev/stdin"))))
	case "yes":
		for range 1000 {
			fmt.Println(strings.Repeat("y", 1000))
		}
	case "wake":
		fmt.Print(syscall.Kill(os.Getppid(), syscall.SIGUSR1))
	}
}

func TestAProgramStandsForACommand(t *testing.T) {
	var got string
	note := func(output []byte, err error) { got += fmt.Sprintf("%q %v\n", output, err) }
	report := once(t, simtest.Options{}, func(w *simtest.World) {
		w.Command("tool", simtest.Program{Main: tool})
		w.Exec("a", simtest.Program{Main: func() {
			must(0, os.Mkdir("work", 0o700))
			upper := exec.Command("tool", "upper", "-v")
			upper.Stdin, upper.Env, upper.Dir = strings.NewReader("text"), []string{"MODE=fast"}, "work"
			note(upper.Output())
			note(exec.Command("/opt/tool", "fail").CombinedOutput())
			for _, mode := range []string{"trap", "late"} {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				command := exec.CommandContext(ctx, "tool", mode)
				command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
				note(command.Output())
				cancel()
			}
			l := must(net.Listen("unix", "parent.sock"))
			must(0, exec.Command("tool", "call").Run())
			note(io.ReadAll(must(l.Accept())))
		}})
	})
	const want = `"TEXT[-v]fast/disk/work" <nil>
"no such ref\n" exit status 3
"terminated" context deadline exceeded
"" signal: terminated
"hello" <nil>
`
	if got != want || len(report.NotSimulated)+len(report.Failures) > 0 {
		t.Errorf("got\n%swant\n%s%q %v", got, want, report.NotSimulated, report.Failures)
	}
}

func TestASubprocessEndsWithItsProcess(t *testing.T) {
	for plan, writes := range map[string]bool{"": true, "fault crash process=a point=time.1s span=10s": false} {
		var err error
		once(t, simtest.Options{Plan: plan}, func(w *simtest.World) {
			started := false
			w.Command("tool", simtest.Program{Main: tool, Args: []string{"late"}})
			w.Exec("a", simtest.Program{Main: func() {
				if !started {
					started = true
					must(0, exec.Command("tool").Run())
				}
				_, err = os.Stat("late")
			}})
		})
		if (err == nil) != writes {
			t.Errorf("plan %q: %v", plan, err)
		}
	}
}

// The expected results are those of Linux.
func TestSubprocessesHaveGroupsParentsAndStreams(t *testing.T) {
	// killed reports whether a grandchild outlives the kill.
	killed := func(tie string, sign int) string {
		shell := exec.Command("tool", "nest", tie, "late")
		shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		must(0, shell.Start())
		time.Sleep(time.Second)
		group, _ := syscall.Getpgid(shell.Process.Pid)
		must(0, syscall.Kill(sign*shell.Process.Pid, syscall.SIGKILL))
		time.Sleep(3 * time.Second)
		return fmt.Sprint(group == shell.Process.Pid, shell.Wait(), errorOf(os.Stat("late")) == nil)
	}
	for name, c := range map[string]struct {
		run  func() string
		want string
	}{
		"kill the group":  {func() string { return killed("free", -1) }, "true signal: killed false"},
		"kill the leader": {func() string { return killed("free", 1) }, "true signal: killed true"},
		"Pdeathsig":       {func() string { return killed("bound", 1) }, "true signal: killed false"},
		"descriptors": {func() string {
			raw := exec.Command("tool", "raw")
			raw.Stdin = strings.NewReader("input")
			return string(must(raw.Output()))
		}, "input"},
		"SIGPIPE": {func() string {
			yes := exec.Command("tool", "yes")
			output := must(yes.StdoutPipe())
			must(0, yes.Start())
			must(0, output.Close())
			return fmt.Sprint(yes.Wait())
		}, "signal: broken pipe"},
		"signals to the parent": {func() string {
			got := make(chan os.Signal, 2)
			signal.Notify(got, syscall.SIGUSR1, syscall.SIGCHLD)
			return fmt.Sprintf("%s, %v, %v", must(exec.Command("tool", "wake").Output()), <-got, <-got)
		}, "<nil>, user defined signal 1, child exited"},
		"Chroot": {func() string {
			jailed := exec.Command("tool", "late")
			jailed.SysProcAttr = &syscall.SysProcAttr{Chroot: "jail"}
			return fmt.Sprint(errors.Is(jailed.Run(), errors.ErrUnsupported))
		}, "true"},
	} {
		var got string
		report := once(t, simtest.Options{Limit: time.Minute}, func(w *simtest.World) {
			w.Command("tool", simtest.Program{Main: tool})
			w.Exec("a", simtest.Program{Main: func() { got = c.run() }})
		})
		if got != c.want || len(report.Failures) > 0 || (len(report.NotSimulated) > 0) != (name == "Chroot") {
			t.Errorf("%s: got %q, want %q; %q %v", name, got, c.want, report.NotSimulated, report.Failures)
		}
	}
}

func TestATimelineShowsTheArgumentsOfASubprocess(t *testing.T) {
	report := once(t, simtest.Options{}, func(w *simtest.World) {
		wrong := w.Never("the end")
		w.Command("tool", simtest.Program{Main: tool})
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			_ = exec.Command("tool", "fail", "two\nlines").Run()
			wrong.Saw(p, "it")
			return nil
		})
	})
	if text := simtest.Describe(&report.Failures[0]); !strings.Contains(text, "+ tool fail two lines") {
		t.Error(text)
	}
}
