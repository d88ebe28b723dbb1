//go:build fencepost_integration

package hooks_test

import (
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"unique"
)

const entries = 40

type session struct{ id int }

func orderOfMap[K comparable](key func(int) K) func() []int {
	return func() []int {
		m := map[K]int{}
		for i := range entries {
			m[key(i)] = i
		}
		return slices.Collect(maps.Values(m))
	}
}

func orderOfSyncMap(m *sync.Map, key func(int) any) (order []int) {
	defer m.Clear()
	for i := range entries {
		m.Store(key(i), i)
	}
	for _, i := range m.Range {
		order = append(order, i.(int))
	}
	return order
}

func pointer(i int) any { return &session{i} }

func text(i int) any { return strings.Repeat("k", 7*i) }

var sharedMap sync.Map

// orders are programs that return the numbers below entries, in an order that Go leaves open.
var orders = map[string]func() []int{
	"strings":    orderOfMap(func(i int) string { return text(i).(string) }),
	"numbers":    orderOfMap(func(i int) int32 { return int32(i) }),
	"any values": orderOfMap(func(i int) any { return []any{i, text(i), session{i}}[i%3] }),
	"pointers":   orderOfMap(func(i int) *session { return &session{i} }),
	"channels":   orderOfMap(func(int) chan int { return make(chan int) }),
	"errors":     orderOfMap(func(i int) error { return fmt.Errorf("%d", i) }),
	"mixed":      orderOfMap(func(i int) any { return []any{i, [20]*session{19: {i}}}[i/21] }),
	"addresses":  orderOfMap(func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}) }),
	"handles":    orderOfMap(unique.Make[int]),

	"sync.Map of strings":  func() []int { return orderOfSyncMap(new(sync.Map), text) },
	"sync.Map of pointers": func() []int { return orderOfSyncMap(new(sync.Map), pointer) },
	"shared sync.Map":      func() []int { return orderOfSyncMap(&sharedMap, text) },
	"contexts": func() (order []int) {
		parent, cancel := context.WithCancel(context.Background())
		var mutex sync.Mutex
		var group sync.WaitGroup
		for i := range entries {
			group.Add(1)
			context.AfterFunc(parent, func() {
				defer group.Done()
				mutex.Lock()
				defer mutex.Unlock()
				order = append(order, i)
			})
		}
		cancel()
		group.Wait()
		return order
	},
}

func orderAt(t *testing.T, seed uint64, name string) string {
	var order []int
	simulate(t, seed, func() {
		start(seed, func() { order = orders[name]() })
		synctest.Wait()
	})
	if len(slices.Compact(slices.Sorted(slices.Values(order)))) != entries || len(order) != entries {
		t.Errorf("%s: an entry is missing or repeated in %v", name, order)
	}
	return fmt.Sprintln(name, order)
}

func TestTheOrderOfMapsFollowsOnlyTheSeed(t *testing.T) {
	const child = "FENCEPOST_PRINT_ORDERS"
	var all string
	for _, name := range slices.Sorted(maps.Keys(orders)) {
		if os.Getenv(child) != "" {
			fmt.Print(orderAt(t, 1, name))
			continue
		}
		// Another seed comes first here, but not in the fresh process.
		other, order := orderAt(t, 2, name), orderAt(t, 1, name)
		runtime.GC()
		if again := orderAt(t, 1, name); again != order || other == order {
			t.Errorf("seed 1 gives\n%s%sand seed 2\n%s", order, again, other)
		}
		all += order
	}
	if os.Getenv(child) != "" {
		return
	}
	for _, cpu := range []string{"", "cpu.aes=off"} {
		fresh := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		fresh.Env = append(os.Environ(), child+"=yes", "GODEBUG="+cpu)
		if out, err := fresh.CombinedOutput(); err != nil || !strings.Contains(string(out), all) {
			t.Errorf("a fresh process with GODEBUG=%s: %v\n%swant:\n%s", cpu, err, out, all)
		}
	}
}

// Kept plans depend on these orders, which release 0.6 gave on amd64.
func TestKeysWithoutAddressesKeepTheirReleasedOrder(t *testing.T) {
	if math.MaxInt == math.MaxInt32 {
		return // its hashes have 32 bits
	}
	for name, want := range map[string]string{
		"strings":             "35 37 39 3 7 17 19 22 38 6 12 14 25 30 32 23 ",
		"numbers":             "33 39 14 20 24 26 28 3 12 23 27 34 0 13 17 22 ",
		"any values":          "23 39 7 19 25 27 0 13 26 1 10 28 2 15 20 34 ",
		"sync.Map of strings": "5 17 14 26 3 12 36 27 2 18 19 9 24 6 0 23 ",
	} {
		if got := orderAt(t, 1, name); !strings.HasPrefix(got, name+" ["+want) {
			t.Errorf("got %swant %s", got, want)
		}
	}
	var hash uint64
	simulate(t, 1, func() {
		seed := maphash.MakeSeed()
		for n := range 300 {
			hash = 31*hash + maphash.Comparable(seed, strings.Repeat("abcdefg", 50)[:n])
		}
	})
	if want := uint64(0x7ff80ebe9d814487); hash != want {
		t.Errorf("the hashes of all lengths add up to %#x, want %#x", hash, want)
	}
}

// A map of pointers gets random changes, also while it is ranged, and is compared with a slice.
func TestAMapOfPointersBehavesAsTheLanguageSays(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	keys := make([]*session, 3000) // enough for several tables
	for i := range keys {
		keys[i] = &session{i}
	}
	m, model := map[*session]int{}, make([]int, len(keys))
	change := func(round int) (id int) {
		if id = random.IntN(len(keys)); random.IntN(4) < round%4 {
			delete(m, keys[id])
			model[id] = 0
		} else {
			model[id]++
			m[keys[id]] = model[id]
		}
		return id
	}
	for round := range 40 {
		for range random.IntN(2000) {
			change(round)
		}
		switch original := m; round % 10 {
		case 3:
			m = maps.Clone(m)
			clear(original)
		case 7:
			for range m {
				if len(m) == 0 {
					t.Fatal("a range goes on after clear")
				}
				clear(m)
			}
			clear(model)
		}
		due, seen := slices.Clone(model), map[int]bool{}
		for key, value := range m {
			if value != model[key.id] || value == 0 || seen[key.id] {
				t.Fatalf("round %d: entry %d is %d, want %d; repeated: %t", round, key.id, value, model[key.id], seen[key.id])
			}
			seen[key.id], due[key.id] = true, 0
			if id := change(round); model[id] == 0 {
				seen[id], due[id] = false, 0
			}
		}
		if slices.Max(due) > 0 || len(reflect.ValueOf(m).MapKeys()) != len(m) {
			t.Fatalf("round %d: a range has missed an entry", round)
		}
	}
}

func TestARangeOverASyncMapOfPointersSeesChanges(t *testing.T) {
	var m sync.Map
	visits := 0
	simulate(t, 1, func() {
		keys := []any{pointer(0), pointer(1), pointer(2)}
		for _, key := range keys {
			m.Store(key, "old")
		}
		for key, value := range m.Range {
			if visits++; visits == 1 {
				others := slices.DeleteFunc(keys, func(other any) bool { return other == key })
				m.Delete(others[0])
				m.Store(others[1], "new")
			} else if value != "new" {
				t.Errorf("the value is %v", value)
			}
		}
	})
	if visits != 2 {
		t.Errorf("%d visits, want 2", visits)
	}
}
