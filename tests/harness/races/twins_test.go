//go:build fencepost_integration && race && linux

package races

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestMain(m *testing.M) { simtest.Main(m) }

const noRace = "no process has a data race"

// together runs functions in goroutines, and waits for them.
func together(functions ...func()) {
	var group sync.WaitGroup
	for _, function := range functions {
		group.Go(function)
	}
	group.Wait()
}

func twice(function func()) { together(function, function) }

// guard runs an access, in the fixed twin under a lock.
type guard func(access func())

func guarded(fixed bool) guard {
	var mutex sync.Mutex
	return func(access func()) {
		if fixed {
			mutex.Lock()
			defer mutex.Unlock()
		}
		access()
	}
}

func get(url string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// app is a world with a bank, an echo server and Redis, in which main runs once.
func app(main func(p *simtest.Process, redis string)) func(*simtest.World) {
	return func(w *simtest.World) {
		done, store := false, simredis.New(w, simredis.Options{})
		w.Serve("bank", http.NotFoundHandler())
		w.Go("echo", func(context.Context, *simtest.Process) error {
			return http.ListenAndServe(":80", http.NotFoundHandler())
		})
		w.Go("app", func(_ context.Context, p *simtest.Process) error {
			time.Sleep(time.Second)
			main(p, store.Addr())
			done = true
			return nil
		})
		w.Until(func() bool { return done })
		w.Finally("nothing else matters", func() error { return nil })
	}
}

// racesOf returns the races of the run without faults.
func racesOf(t *testing.T, seed uint64, build func(*simtest.World)) (races []string) {
	t.Helper()
	report, err := simtest.Explore(simtest.Options{Plan: "\n", Seed: seed}, build)
	if err != nil {
		t.Fatal(err)
	}
	for _, failure := range report.Failures {
		if failure.Violation.Property != noRace {
			t.Fatal(simtest.Describe(&failure))
		}
		races = append(races, failure.Violation.What)
	}
	return races
}

var inPackage int

// Each program races unless its guard locks. The harness, or a pool of the standard library, is
// between the accesses of most, and must not order them.
var racy = map[string]func(p *simtest.Process, redis string, g guard){
	"counter": func(_ *simtest.Process, _ string, g guard) {
		n := 0
		twice(func() { g(func() { n++ }) })
	},
	"package variable": func(_ *simtest.Process, _ string, g guard) {
		twice(func() { g(func() { inPackage++ }) })
	},
	"map": func(_ *simtest.Process, _ string, g guard) {
		m := map[string]int{}
		together(func() { g(func() { m["a"] = 1 }) }, func() { g(func() { _ = len(m) + m["b"] }) })
	},
	"bytes.Buffer": func(_ *simtest.Process, _ string, g guard) {
		var b bytes.Buffer
		twice(func() { g(func() { fmt.Fprintln(&b, "line") }) })
	},
	"copy": func(_ *simtest.Process, _ string, g guard) {
		b := make([]byte, 100)
		together(func() { g(func() { copy(b, strings.Repeat("x", 99)) }) }, func() { g(func() { b[77] = 1 }) })
	},
	"atomic and plain": func(_ *simtest.Process, _ string, g guard) {
		var n, seen int32
		together(func() { g(func() { atomic.AddInt32(&n, 1) }) }, func() { g(func() { seen = n }) })
		_ = seen
	},
	"write under a read lock": func(_ *simtest.Process, _ string, g guard) {
		n, lock := 0, new(sync.RWMutex)
		twice(func() {
			lock.RLock()
			defer lock.RUnlock()
			g(func() { n++ })
		})
	},
	"after a Once": func(_ *simtest.Process, _ string, g guard) {
		n, once := 0, new(sync.Once)
		twice(func() {
			once.Do(func() {})
			g(func() { n++ })
			once.Do(func() {})
		})
	},
	"a failed CompareAndSwap between": func(_ *simtest.Process, _ string, g guard) {
		n, flag := 0, new(atomic.Bool)
		twice(func() {
			flag.Load()
			g(func() { n++ })
			flag.CompareAndSwap(true, false)
		})
	},
	"a sleep apart": func(_ *simtest.Process, _ string, g guard) {
		n := 0
		time.AfterFunc(time.Second, func() { g(func() { n++ }) })
		time.Sleep(time.Minute)
		g(func() { n++ })
	},
	"formatting and notes between": func(p *simtest.Process, _ string, g guard) {
		n := 0
		twice(func() {
			p.Note(fmt.Sprint("before ", p.Life()))
			g(func() { n++ })
			p.Note(fmt.Sprint("after ", p.Life()))
		})
	},
	"the environment between": func(_ *simtest.Process, _ string, g guard) {
		n := 0
		twice(func() { g(func() { n += len(os.Getenv("BEFORE")); n += len(os.Getenv("AFTER")) }) })
	},
	"after a recovered panic": func(_ *simtest.Process, _ string, g guard) {
		n := 0
		twice(func() {
			defer g(func() { n++ })
			defer func() { _ = recover() }()
			_ = strings.Repeat("", -len(os.Args))
		})
	},
	"between calls of w.Serve": func(_ *simtest.Process, _ string, g guard) {
		n := 0
		twice(func() {
			_ = get("http://bank/")
			g(func() { n++ })
			_ = get("http://bank/")
		})
	},
	"between packets": func(_ *simtest.Process, _ string, g guard) {
		n := 0
		twice(func() {
			conn, _ := net.Dial("tcp", "echo:80")
			fmt.Fprint(conn, "GET / ")
			g(func() { n++ })
			fmt.Fprint(conn, "HTTP/1.0")
		})
	},
	"the buffer of a write to TCP":   whileSent("tcp", "echo:80"),
	"the buffer of a write to UDP":   whileSent("udp", "echo:53"),
	"the buffer of a write to Redis": func(p *simtest.Process, address string, g guard) { whileSent("tcp", address)(p, "", g) },
	"the buffer of a write to standard error": func(_ *simtest.Process, _ string, g guard) {
		whileUsed(g, []byte("text\n"), os.Stderr.Write)
	},
	"the buffer of a read from TCP": func(_ *simtest.Process, _ string, g guard) {
		conn, _ := net.Dial("tcp", "echo:80")
		fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n")
		whileUsed(g, make([]byte, 10), conn.Read)
	},
	"the buffer of a read from UDP": func(_ *simtest.Process, _ string, g guard) {
		server, _ := net.ListenUDP("udp", &net.UDPAddr{Port: 53})
		conn, _ := net.Dial("udp", "localhost:53")
		fmt.Fprint(conn, "x")
		whileUsed(g, make([]byte, 10), server.Read)
	},
	"between commands of Redis": func(_ *simtest.Process, address string, g guard) {
		n := 0
		twice(func() {
			conn, _ := net.Dial("tcp", address)
			for range 2 {
				fmt.Fprint(conn, "*1\r\n$4\r\nPING\r\n")
				_, _ = conn.Read(make([]byte, 10))
				g(func() { n++ })
			}
		})
	},
}

// whileUsed changes a buffer that another goroutine passes to use.
func whileUsed(g guard, buffer []byte, use func([]byte) (int, error)) {
	together(func() { g(func() { _, _ = use(buffer) }) }, func() { g(func() { buffer[0] = '*' }) })
}

func whileSent(network, address string) func(*simtest.Process, string, guard) {
	return func(_ *simtest.Process, _ string, g guard) {
		conn, _ := net.Dial(network, address)
		whileUsed(g, []byte("*1\r\n$4\r\nPING\r\n"), conn.Write)
	}
}

// A race that depends on the order of two replies shows at some seeds only.
const seeds = 8

func TestARaceIsFoundAndItsFixPasses(t *testing.T) {
	for name, program := range racy {
		t.Run(name, func(t *testing.T) {
			world := func(fixed bool) func(*simtest.World) {
				return app(func(p *simtest.Process, redis string) { program(p, redis, guarded(fixed)) })
			}
			found, faulty := 0, world(false)
			for seed := range uint64(seeds) {
				races := racesOf(t, seed+1, faulty)
				found += min(1, len(races))
				if again := racesOf(t, seed+1, faulty); fmt.Sprint(again) != fmt.Sprint(races) {
					t.Errorf("first %v, then %v", races, again)
				}
				if races := racesOf(t, seed+1, world(true)); races != nil {
					t.Fatal("the fixed twin:", races)
				}
			}
			if t.Logf("found at %d of %d seeds", found, seeds); found == 0 {
				t.Fail()
			}
		})
	}
}

// Each program orders its two accesses in another way.
var ordered = map[string]func(redis string, access func()){
	"channel": func(_ string, access func()) {
		for _, c := range []chan int{make(chan int), make(chan int, 1)} {
			together(func() { access(); c <- 1 }, func() { <-c; access() })
		}
	},
	"semaphore": func(_ string, access func()) {
		c := make(chan int, 1)
		twice(func() { c <- 1; access(); <-c })
	},
	"context": func(_ string, access func()) {
		ctx, cancel := context.WithCancel(context.Background())
		context.AfterFunc(ctx, access)
		together(func() { access(); cancel() })
		time.Sleep(time.Second)
	},
	"timers": func(_ string, access func()) {
		timer := time.NewTimer(time.Hour)
		together(func() { access(); timer.Reset(time.Second) }, func() { <-timer.C; access() })
		time.AfterFunc(time.Second, access)
		time.Sleep(time.Minute)
	},
	"atomic": func(_ string, access func()) {
		var ready atomic.Pointer[int]
		together(func() { access(); ready.Store(new(1)) }, func() {
			for ready.Load() == nil {
				time.Sleep(time.Second)
			}
			access()
		})
	},
	"a failed CompareAndSwap": func(_ string, access func()) {
		var done atomic.Bool
		together(func() { access(); done.Store(true) }, func() {
			time.Sleep(time.Second)
			done.CompareAndSwap(false, false)
			access()
		})
	},
	"Once": func(_ string, access func()) {
		var once sync.Once
		together(func() { once.Do(access) }, func() { time.Sleep(time.Second); once.Do(access); access() })
	},
	"Cond": func(_ string, access func()) {
		ready, changed := false, sync.NewCond(new(sync.Mutex))
		together(func() {
			access()
			changed.L.Lock()
			ready = true
			changed.L.Unlock()
			changed.Signal()
		}, func() {
			for changed.L.Lock(); !ready; {
				changed.Wait()
			}
			changed.L.Unlock()
			access()
		})
	},
	"RWMutex": func(_ string, access func()) {
		var lock sync.RWMutex
		under := func(lock sync.Locker) func() {
			return func() { lock.Lock(); access(); lock.Unlock() }
		}
		together(under(&lock), under(lock.RLocker()), under(&lock))
	},
	"pool": func(_ string, access func()) {
		var pool sync.Pool
		together(func() { access(); pool.Put(new(1)) }, func() {
			for pool.Get() == nil {
				time.Sleep(time.Second)
			}
			access()
		})
	},
	"iterator": func(_ string, access func()) {
		next, stop := iter.Pull(func(yield func(int) bool) { access(); yield(1) })
		defer stop()
		access()
		next()
		access()
	},
	"many goroutines": func(_ string, access func()) {
		g := guarded(true)
		for range 200 {
			twice(func() { g(access) })
		}
	},
	"a request to itself": func(_ string, access func()) {
		listener, _ := net.Listen("tcp", ":80")
		go http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { access() }))
		for range 3 {
			access()
			_ = get("http://localhost/")
		}
	},
	"a closed socket": func(_ string, access func()) {
		listener, _ := net.Listen("tcp", ":80")
		together(func() { access(); listener.Close() }, func() { _, _ = listener.Accept(); access() })
		conn, _ := net.Dial("tcp", "echo:80")
		together(func() { access(); conn.Close() }, func() { _, _ = conn.Read(make([]byte, 1)); access() })
	},
	"a datagram": func(_ string, access func()) {
		server, _ := net.ListenPacket("udp", ":53")
		conn, _ := net.Dial("udp", "localhost:53")
		together(func() { access(); fmt.Fprint(conn, "x") }, func() { _, _, _ = server.ReadFrom(make([]byte, 1)); access() })
	},
	"a deadline that ends a read": func(_ string, access func()) {
		conn, _ := net.Dial("tcp", "echo:80")
		together(func() { access(); _ = conn.SetDeadline(time.Now()) }, func() { _, _ = conn.Read(make([]byte, 1)); access() })
	},
	"an answer that is read from the descriptor": func(_ string, access func()) {
		conn, _ := net.Dial("tcp", "echo:80")
		raw, _ := conn.(syscall.Conn).SyscallConn()
		together(func() { access(); fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n") }, func() {
			_ = raw.Read(func(descriptor uintptr) bool {
				_, err := syscall.Read(int(descriptor), make([]byte, 1))
				return err == nil
			})
			access()
		})
	},
	"a lock in Redis": func(address string, access func()) {
		twice(func() {
			ctx, client := context.Background(), redis.NewClient(&redis.Options{Addr: address})
			for range 3 {
				for !client.SetNX(ctx, "lock", 1, 0).Val() {
					time.Sleep(time.Second)
				}
				access()
				client.Del(ctx, "lock")
			}
		})
	},
}

func TestOrderedAccessesAreNoRace(t *testing.T) {
	for name, program := range ordered {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(seeds) {
				var accesses atomic.Int64
				races := racesOf(t, seed+1, app(func(_ *simtest.Process, redis string) {
					n := 0
					program(redis, func() {
						n++
						accesses.Store(int64(n)) // a store acquires nothing
					})
				}))
				if races != nil || accesses.Load() < 2 {
					t.Fatal(accesses.Load(), races)
				}
			}
		})
	}
}

func TestALockOnAFileOrdersItsHolders(t *testing.T) {
	for mode, wantRace := range map[int]bool{syscall.LOCK_EX: false, syscall.LOCK_SH: true} {
		races := racesOf(t, 1, func(w *simtest.World) {
			path := w.Disk("app").Path("lock")
			app(func(*simtest.Process, string) {
				n := 0
				twice(func() {
					file, _ := os.Create(path)
					defer file.Close()
					if syscall.Flock(int(file.Fd()), mode) == nil {
						time.Sleep(time.Second)
						n++
						time.Sleep(time.Second)
					}
				})
			})(w)
		})
		if (races != nil) != wantRace {
			t.Errorf("mode %d: %v", mode, races)
		}
	}
}
