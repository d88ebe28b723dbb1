package proctree

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// graceful prints its ID once it handles SIGTERM, and "closed" when it has got that.
const graceful = `sh -c 'trap "echo closed; exit" TERM; echo $$; while :; do sleep 0.01; done'`

// startLine starts a shell, and returns the ID that it prints first, and the rest of its output.
func startLine(t *testing.T, line string) (tree *Tree, id int, out io.Reader) {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = reader.Close() })
	_ = reader.SetReadDeadline(time.Now().Add(time.Minute))
	shell := exec.CommandContext(t.Context(), "sh", "-c", line)
	shell.Stdout = writer
	tree, err = Start(shell)
	_ = writer.Close()
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(reader)
	if _, err := fmt.Fscanln(lines, &id); err != nil {
		t.Fatal(err)
	}
	return tree, id, lines
}

// stateOf returns the state and the parent of a process, or "" once it has been reaped.
func stateOf(id int) (state string, parent int) {
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(id) + "/stat")
	_, rest, _ := strings.Cut(string(stat), ") ")
	_, _ = fmt.Sscan(rest, &state, &parent)
	return state, parent
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("never: ", what)
		}
	}
}

func TestSIGTERMReachesTheCommandsOwnProcessAndNoChildOfIt(t *testing.T) {
	// A wrapper that passes no signal on, as npm does not through its shell.
	t.Setenv("WRAPPED", graceful+"; :")
	for line, closes := range map[string]bool{
		graceful:                         true,
		"exec " + graceful:               true,
		"cd / && A=b " + graceful:        true,
		"(cd /; " + graceful + "; :); :": true,
		`trap 'kill $!; wait' TERM; ` + graceful + " & wait": true,
		`sh -c "$WRAPPED"`:      false,
		`exec sh -c "$WRAPPED"`: false,
	} {
		tree, _, out := startLine(t, line)
		tree.Terminate()
		exit := tree.Wait()
		printed, _ := io.ReadAll(out)
		if strings.Contains(string(printed), "closed") != closes || slices.Contains(exit.Orphans, "sh") == closes {
			t.Errorf("%s: it has printed %q, and ended with %+v", line, printed, exit)
		}
	}
}

func TestAPauseAndAKillTakeADaemon(t *testing.T) {
	for name, kill := range map[string]func(*Tree){
		"a kill":                 (*Tree).Kill,
		"the end of the command": func(tree *Tree) { tree.signalGroup(9) },
		"the end of its parent":  func(tree *Tree) { _ = tree.socket.Close() },
	} {
		tree, daemon, _ := startLine(t, `(setsid sh -c 'echo $$; exec sleep 600' &); sleep 600`)
		is := func(want string) func() bool {
			return func() bool {
				state, parent := stateOf(daemon)
				return state == want && parent == tree.reaper.Process.Pid
			}
		}
		await(t, "adopted", is("S"))
		tree.Pause()
		await(t, "stopped", is("T"))
		tree.Resume()
		await(t, "continued", is("S"))
		kill(tree)
		exit := tree.Wait()
		if state, _ := stateOf(daemon); state != "" || exit.Err() == nil {
			t.Errorf("after %s the daemon has the state %q, and the command has ended with %+v", name, state, exit)
		}
	}
}

func TestAnOrphanIsReapedWhileItsCommandRuns(t *testing.T) {
	tree, orphan, _ := startLine(t, `(sh -c 'echo $$; sleep 0.05' &); sleep 600`)
	await(t, "reaped", func() bool {
		state, _ := stateOf(orphan)
		return state == ""
	})
	tree.Kill()
	tree.Wait()
}

func TestAnExitStatusAndAMissingProgramAreReported(t *testing.T) {
	tree, _, _ := startLine(t, "echo 1; exit 3")
	if exit := tree.Wait(); exit.Failure != "exit status 3" {
		t.Errorf("got %+v", exit)
	}
	if _, err := Start(exec.Command("/no/such/program")); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("got %v", err)
	}
}
