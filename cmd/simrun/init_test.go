//go:build fencepost_integration

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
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

func (q *Queue[T]) Capacity[N int | uint]() N          { return N(cap(q.items)) }
func (q *Queue[T]) Apply[U any](item T, f func(T) U) U { return f(item) }
func (q *Queue[T]) Load[F ~float64]() F                { return F(len(q.items)) }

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

// demanding is correct, and each of its types panics or leaks if it is used against its manual.
const demanding = `package queue

import "os"

type Builder struct{ options Options }

type Options struct {
	Locate func(string) *Cache
	Less   func(a, b string) bool
}

func NewBuilder(o Options) *Builder { return &Builder{o} }

func (b *Builder) Build() (*Cache, error) {
	if b.options.Locate != nil && b.options.Locate("") == nil || b.options.Less("a", "a") {
		panic("bad callback")
	}
	return &Cache{items: map[string]bool{}}, nil
}

type Cache struct {
	items  map[string]bool
	closed bool
}

func (c *Cache) Load(keys <-chan string) {
	for key := range keys {
		c.items[key] = true
	}
}

func (c *Cache) Watch(cancel <-chan struct{}) { go func() { <-cancel }() }
func (c *Cache) Cursor() *Cursor              { return &Cursor{cache: c} }
func (c *Cache) Close()                       { c.closed = true }

func (c *Cache) Reset() { c.closed = false }

// Touch panics if the cache is closed.
func (c *Cache) Touch() {
	if c.closed {
		panic("closed")
	}
}

type Cursor struct {
	Position int
	cache    *Cache
}

func (c *Cursor) Len() int { return len(c.cache.items) }

type Log struct {
	Filename string
	busy     chan bool
}

func (l *Log) Write(p []byte) (int, error) {
	if l.busy != nil || l.Filename == "" {
		panic("bad use")
	}
	l.busy = make(chan bool)
	defer func() { l.busy = nil }()
	return len(p), os.WriteFile(l.Filename, p, 0o600)
}

type Store interface{ Len() int }

type Pipe struct{ out chan int }

func NewPipe() (*Pipe, <-chan int) { p := &Pipe{make(chan int)}; return p, p.out }
func (p *Pipe) Fill()              { p.out <- 1 }
`

const memoryStore = `package memory

import "example.com/user/queue"

type store struct{}

func New() queue.Store { return store{} }
func (store) Len() int { return 0 }
`

// inModuleOf changes into a module that uses this checkout, with all its requirements.
func inModuleOf(t *testing.T, source string) {
	if runtime.GOOS != "linux" {
		t.Skip("files are simulated on Linux only")
	}
	const module = "github.com/fencepost-sim/fencepost"
	checkout, _ := filepath.Abs("../..")
	t.Chdir(fixtureFolder(t, t.Name()))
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

// expecting returns a function that runs a command line, and checks its exit code and output.
func expecting(t *testing.T) func(wantExit int, line string, wanted ...string) {
	return func(wantExit int, line string, wanted ...string) {
		t.Helper()
		exit, out, stderr := simrun(strings.Fields(line)...)
		for _, want := range wanted {
			if exit != wantExit || !strings.Contains(out+stderr, want) {
				t.Fatalf("%s: exit %d, want %d and %q:\n%s%s", line, exit, wantExit, want, out, stderr)
			}
		}
	}
}

func TestInitDoesNotMisuseALibrary(t *testing.T) {
	long.Only(t)
	inModuleOf(t, demanding)
	if err := errors.Join(os.Mkdir("memory", 0o777), os.WriteFile("memory/memory.go", []byte(memoryStore), 0o666)); err != nil {
		t.Fatal(err)
	}
	expect := expecting(t)
	expect(exitHolds, "init ./queue.Cache", "operations: 3", "gap: Touch may panic after Close", "gap: Reset may revive")
	expect(exitHolds, "init ./queue.Cursor", "gap: queue.Cursor has no constructor, so the test is skipped")
	expect(exitHolds, "init ./queue.Log", "the values of its fields are guesses", "is a stream, so one goroutine calls it")
	expect(exitHolds, "init ./queue.Store", "operations: 1")
	expect(exitHolds, "init ./queue.Pipe", "gap: queue.NewPipe returns a channel")

	t.Setenv("FENCEPOST_BUDGET", "2s") // a misuse shows in the first runs
	expect(exitHolds, "test -v ./queue", "--- PASS: TestCacheWorkload", "--- PASS: TestLogWorkload", "--- PASS: TestStoreWorkload",
		"--- SKIP: TestCursorWorkload", "--- SKIP: TestPipeWorkload")
}

func TestInitWritesATestThatFindsABug(t *testing.T) {
	inModuleOf(t, library)
	expect := expecting(t)
	expect(exitHolds, "init ./queue.Queue", "queue/queue_workload_test.go; operations: 4", "gap: Export needs a value for conn", "gap: Take may block",
		"gap: Load needs type arguments other than string and int")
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
		"never calls queue.Queue.Export, queue.Queue.Load, queue.Queue.Take, queue.Dial", "no setting varies queue.Config.MinSize")
}
