package kept

import (
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestFaultyLostUpdate(t *testing.T) {
	t.Run("two writers", func(t *testing.T) {
		t.Parallel()
		var mu sync.Mutex
		var wg sync.WaitGroup
		total := 0
		for range 2 {
			wg.Go(func() {
				mu.Lock()
				seen := total
				mu.Unlock()
				mu.Lock()
				total = seen + 1
				mu.Unlock()
			})
		}
		wg.Wait()
		if total != 2 {
			t.Errorf("total is %d", total)
		}
	})
}

func TestFaultyLostWakeUp(*testing.T) {
	var mu sync.Mutex
	ready, wake, done := false, make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		mu.Lock()
		wait := !ready
		mu.Unlock()
		if wait {
			<-wake
		}
	}()
	time.Sleep(50 * time.Millisecond)
	mu.Lock()
	ready = true
	mu.Unlock()
	select {
	case wake <- struct{}{}:
	default:
	}
	<-done
}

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

// The failure needs more switches than a plan lists, so only a seed is kept.
func TestFaultyAlternation(t *testing.T) {
	var mutex sync.Mutex
	var group sync.WaitGroup
	order := ""
	for _, name := range []string{"a", "b"} {
		group.Go(func() {
			for range 8 {
				mutex.Lock()
				order += name
				mutex.Unlock()
			}
		})
	}
	group.Wait()
	if strings.Count(order, "ab") > 3 {
		t.Error("the writers alternate")
	}
}

func TestAccepted(t *testing.T) { TestFaultyLostUpdate(t) }
