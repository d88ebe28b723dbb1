package programs

import (
	"context"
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
