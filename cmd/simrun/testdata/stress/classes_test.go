package stress

import (
	"mime"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var (
	started = make(chan bool, 1)
	inits   int
)

func init() { inits++ }

func TestFreshVariables(t *testing.T) {
	started <- true
	if calls++; calls != 1 || inits != 1 || !testing.Testing() || testing.Short() {
		t.Error(calls, inits)
	}
	if err := os.WriteFile("written", nil, 0o600); err != nil {
		t.Error(err)
	}
}

func TestSynctestIsExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, steps := time.Now(), make(chan int, 3)
		go func() {
			for i := range 3 {
				steps <- i
			}
		}()
		synctest.Wait()
		time.Sleep(48 * time.Hour)
		if len(steps) != 3 || time.Since(began) != 48*time.Hour || began.UTC().Year() != 2000 {
			t.Error(len(steps), time.Since(began), began)
		}
	})
}

func TestSubtestsAreOrdered(t *testing.T) {
	var order []string
	t.Cleanup(func() {
		if strings.Join(order, "") != "abc" {
			t.Error(order)
		}
	})
	t.Run("c", func(t *testing.T) {
		t.Parallel()
		order = append(order, "c")
	})
	for _, name := range []string{"a", "b"} {
		t.Run(name, func(*testing.T) { order = append(order, name) })
	}
}

func TestSeesOnlyItsGoroutines(t *testing.T) {
	stacks := make([]byte, 1<<16)
	if text := string(stacks[:runtime.Stack(stacks, true)]); strings.Count(text, "\n\ngoroutine ") != 1 {
		t.Error(text)
	}
}

func TestNoMinuteBegins(t *testing.T) {
	if time.Now().Second() == 0 {
		t.Error("a job for the full minute runs too")
	}
}

// The failure comes in the step of the switch.
func TestFaultyRelease(t *testing.T) {
	var mutex sync.Mutex
	busy, done := true, make(chan bool)
	go func() {
		close(done)
		mutex.Lock()
		busy = false
		mutex.Unlock()
	}()
	<-done
	mutex.Lock()
	defer mutex.Unlock()
	if busy {
		t.Error("still busy")
	}
}

func TestFaultyExpiry(*testing.T) { newCache().get() }

func TestPanicsIfSlow(*testing.T) {
	result := make(chan *int, 1)
	go func() { result <- new(1) }()
	var value *int
	select {
	case value = <-result:
	case <-time.After(20 * time.Millisecond):
	}
	*value++
}

func TestFaultyEverywhere(t *testing.T) { t.Error("always") }

func TestSubprocess(t *testing.T) {
	if err := exec.Command("go", "version").Run(); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyOnARealMachine(t *testing.T) {
	if os.Getpid() > 1<<23 {
		t.Error("no such process")
	}
}

// The table of package mime outlives a run.
func TestLeavesStateBehind(t *testing.T) {
	if runGoroutine(); mime.TypeByExtension(".left") != "" || mime.AddExtensionType(".left", "a/b") != nil {
		t.Error("set already")
	}
}

func TestHandlerPanicsOnPurpose(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("on purpose") }))
	defer server.Close()
	if _, err := server.Client().Get(server.URL); err == nil {
		t.Error("the connection survives")
	}
}

func TestFaultyParallelWait(t *testing.T) {
	t.Parallel()
	ready := make(chan bool)
	go func() {
		select {
		case ready <- true:
		default:
		}
	}()
	<-ready
}

func TestErrorPathOfFile(t *testing.T) {
	var s store
	defer s.close()
	if err := s.save(filepath.Join(t.TempDir(), "file")); err != nil {
		t.Fatal(err)
	}
}

func TestErrorPathOfSocket(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			conn.Write([]byte("x"))
			conn.Close()
		}
	}()
	if _, err := firstByte(listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
}

func TestRace(*testing.T) {
	var group sync.WaitGroup
	group.Go(func() { calls++ })
	group.Go(func() { calls++ })
	group.Wait()
}

// runGoroutine makes a test concurrent, so that it gets more than one run.
func runGoroutine() {
	done := make(chan bool)
	go close(done)
	<-done
}
