//go:build unix

package child

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// parent starts a paused child with a grandchild. All three hold its standard output open.
func parent(t *testing.T) {
	dir, remove, err := TempDir("child-test-")
	must(t, err)
	defer remove()
	cmd := exec.Command("sh", "-c", "trap '' HUP; sleep 100 & echo >&2; wait")
	cmd.Stdout = os.Stdout
	forked, err := cmd.StderrPipe()
	must(t, err)
	p, err := Start(cmd)
	must(t, err)
	_, err = forked.Read(make([]byte, 1))
	must(t, err)
	must(t, p.Pause())
	fmt.Println(dir)
	<-p.Done()
}

func TestNothingOutlivesAKilledParent(t *testing.T) {
	if os.Getenv("CHILD_TEST_PARENT") != "" {
		parent(t)
		return
	}
	r, w, err := os.Pipe()
	must(t, err)
	defer r.Close()
	deadline := time.Now().Add(time.Minute)
	must(t, r.SetReadDeadline(deadline))
	cmd := exec.Command(os.Args[0], "-test.run="+t.Name())
	cmd.Env, cmd.Stdout = append(os.Environ(), "CHILD_TEST_PARENT=1"), w
	must(t, cmd.Start())
	must(t, w.Close())
	dir, err := bufio.NewReader(r).ReadString('\n')
	must(t, err)
	dir = strings.TrimSpace(dir)
	_, err = os.Stat(dir)
	must(t, err)

	must(t, cmd.Process.Kill())
	_ = cmd.Wait()
	if _, err := io.ReadAll(r); err != nil {
		t.Fatalf("a descendant still holds the pipe: %v", err)
	}
	for ; err == nil; _, err = os.Stat(dir) {
		if time.Now().After(deadline) {
			t.Fatalf("%s was left behind", dir)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func TestWaitReportsTheExitStatus(t *testing.T) {
	p, err := Start(exec.Command("sh", "-c", "exit 3"))
	must(t, err)
	if err := p.Wait(); err == nil || err.Error() != "exit status 3" {
		t.Errorf("Wait = %v", err)
	}
	must(t, p.Kill())
}
