//go:build fencepost_integration

package main

// What stress must not pass, and what it must not repeat for real.

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

const lockingClient = `package m

import ("sync"; "time")

type Client struct{ mu sync.Mutex; UnlocksLate bool }

func (c *Client) Call() {
	c.mu.Lock()
	reply := make(chan bool, 1)
	go func() { reply <- true }()
	select {
	case <-reply:
		c.mu.Unlock()
	case <-time.After(100 * time.Millisecond):
		if c.UnlocksLate {
			time.AfterFunc(time.Second, c.mu.Unlock)
		}
	}
}
`

const clientTests = `package m

import ("testing"; "time")

func callTwice(c *Client) chan bool {
	done := make(chan bool)
	go func() { c.Call(); c.Call(); close(done) }()
	return done
}

func await(t *testing.T, done chan bool) {
	select {
	case <-done:
	case <-time.After(500 * time.Millisecond):
		t.Fatal("stuck")
	}
}

func TestWaits(t *testing.T) { <-callTwice(&Client{}) }

func TestGivesUp(t *testing.T) { await(t, callTwice(&Client{})) }

func TestCorrect(t *testing.T) { await(t, callTwice(&Client{UnlocksLate: true})) }
`

func TestADeadlockAfterATimeoutOfTheCodeFails(t *testing.T) {
	long.Only(t)
	inRepositoryOf(t, tree{"m.go": lockingClient, "m_test.go": clientTests})
	out := stressOutputOf(t, exitViolated, "--no-real-runs", "--budget=6s")
	wantParts(t, out, "--- FAIL: m TestWaits", "--- FAIL: m TestGivesUp", "--- TIMING: m TestCorrect")
}

func TestAChangeThatBreaksATestWhichIsNotSimulatedIsNew(t *testing.T) {
	long.Only(t)
	const tests = `package m

import ("os/exec"; "testing")

func TestBroken(t *testing.T) { if exec.Command("true").Run() != nil || total != 3 { t.Error("wrong total") } }

func TestSound(t *testing.T) { if exec.Command("true").Run() != nil || total == 0 { t.Error("no total") } }
`
	inRepositoryOf(t, tree{"m_test.go": tests, "m.go": "package m; var total = 3"})
	tree{"m.go": "package m; var total = -1"}.write(t)
	out := stressOutputOf(t, exitViolated, "--against=HEAD", "--budget=1ms")
	wantParts(t, out, "new: m TestBroken: it fails in go test", "not checked: m TestSound: not simulated")
}

func TestATestThatWritesOutsideItsFoldersIsNotRepeatedForReal(t *testing.T) {
	long.Only(t)
	const tests = `package m

import ("math/rand/v2"; "os"; "testing")

func send(t *testing.T, path string) {
	os.WriteFile(path, []byte("a mail"), 0o600)
	if rand.IntN(4) == 0 {
		t.Error("unlucky")
	}
}

func TestOutside(t *testing.T) { send(t, %q) }

func TestInside(t *testing.T) { send(t, t.TempDir()+"/outbox") }
`
	outbox := filepath.Join(t.TempDir(), "outbox")
	inRepositoryOf(t, tree{"m_test.go": fmt.Sprintf(tests, outbox)})
	wantParts(t, stressOutputOf(t, exitViolated, "-run=TestOutside", "--budget=5s"), "TestOutside writes to "+outbox)
	if _, err := os.Stat(outbox); err == nil {
		t.Error("TestOutside has run for real")
	}
	wantParts(t, stressOutputOf(t, exitViolated, "-run=TestInside", "--budget=20s"), "confirmed with the stock Go runtime")
}
