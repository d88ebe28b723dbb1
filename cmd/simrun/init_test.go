package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// library has one bug: the faulty Add sends on the channel that Close closes.
const library = `package queue

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

type Config struct {
	Size, MinSize int
	Every         time.Duration
	OnDrop        func(string) error
}

type Queue[T comparable] struct {
	mutex  sync.Mutex
	closed bool
	items  chan T
}

func New[T comparable](c Config) (*Queue[T], error) { return &Queue[T]{items: make(chan T, c.Size)}, nil }

func (q *Queue[T]) Add(ctx context.Context, value T) error {
	q.mutex.Lock()
	closed := q.closed
	q.mutex.Unlock()
	if closed {
		return errors.New("closed")
	}
	select {
	case q.items <- value:
	default:
	}
	return nil
}

func (q *Queue[T]) Len() (int, bool)     { return len(q.items), true }
func (q *Queue[T]) Export(conn net.Conn) {}

// Take blocks until there is an item.
func (q *Queue[T]) Take() T { return <-q.items }

func (q *Queue[T]) Close() {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.closed = true
	close(q.items)
}

type Remote struct{ conn net.Conn }

func Dial(address string) *Remote { return nil }
func (r *Remote) Ping() error     { return r.conn.Close() }
`

// inModuleOf changes into a module that uses this checkout, with all its requirements.
func inModuleOf(t *testing.T, source string) {
	if runtime.GOOS != "linux" {
		t.Skip("files are simulated on Linux only")
	}
	const module = "github.com/fencepost-sim/fencepost"
	checkout, _ := filepath.Abs("../..")
	t.Chdir(t.TempDir())
	for _, command := range [][]string{
		{"cp", checkout + "/go.mod", checkout + "/go.sum", "."},
		{"go", "mod", "edit", "-module=example.com/user", "-require=" + module + "@v0.0.0", "-replace=" + module + "=" + checkout},
		{"mkdir", "queue"},
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", command, err, out)
		}
	}
	writeLibrary(t, source)
}

func writeLibrary(t *testing.T, source string) {
	if err := os.WriteFile("queue/queue.go", []byte(source), 0o666); err != nil {
		t.Fatal(err)
	}
}

func TestInitWritesATestThatFindsABug(t *testing.T) {
	inModuleOf(t, library)
	expect := func(wantExit int, line string, wanted ...string) {
		t.Helper()
		exit, out, stderr := simrun(strings.Fields(line)...)
		for _, want := range wanted {
			if exit != wantExit || !strings.Contains(out+stderr, want) {
				t.Fatalf("%s: exit %d, want %d and %q:\n%s%s", line, exit, wantExit, want, out, stderr)
			}
		}
	}
	expect(exitHolds, "init ./queue.Queue", "queue/queue_workload_test.go; operations: 2", "gap: Export needs a value for conn", "gap: Take may block")
	expect(exitHolds, "init ./queue.Remote", "queue.Dial needs a value for address")
	expect(exitUsage, "init ./queue.Queue", "queue_workload_test.go exists")
	expect(exitUsage, "init ./queue.Stack", "has no type Stack")
	expect(exitUsage, "init ./queue.Config", "no exported method")
	expect(exitUsage, "init ./queue", "must end in an exported type")
	expect(exitHolds, "init sync.Map", "wrote sync_map_workload_test.go")

	t.Setenv("FENCEPOST_BUDGET", "1h")
	expect(exitViolated, "test ./queue", "send on closed channel")
	writeLibrary(t, strings.Replace(library, "\tq.mutex.Unlock()\n\tif closed", "\tdefer q.mutex.Unlock()\n\tif closed", 1))
	expect(exitHolds, "test -v ./...", "--- PASS: TestQueueWorkload", "--- SKIP: TestRemoteWorkload", "--- PASS: TestSyncMapWorkload",
		"never calls queue.Queue.Export, queue.Queue.Take, queue.Dial", "no setting varies queue.Config.MinSize")
}
