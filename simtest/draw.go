package simtest

// The arguments of operations, and the settings of the subject. Each is a number in the plan, so
// the search varies it, the shrinker lowers it, and a replay repeats it.

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Draw supplies the arguments of one call of an [Op]. Its distributions favour what hides bugs.
type Draw struct {
	script *script
	op     *faults.Op     // records what is drawn
	given  []faults.Value // of a listed plan, which are left
	random *rand.Rand     // nil for a listed plan
	id     string
	shown  []string // the arguments, as the timeline has them
}

var validName = regexp.MustCompile(`^[\pL\d_./-]+$`)

func checkName(what, name string) {
	if !validName.MatchString(name) || what == "a draw" && slices.Contains([]string{"process", "goroutine", "idle", "context"}, name) {
		panic(fmt.Sprintf("simtest: %q cannot name %s in a plan; use letters, digits and _ . / -, "+
			"and none of process, goroutine, idle and context", name, what))
	}
}

// number draws from low to high. A listed plan that lacks the draw gives the one closest to zero.
func (d *Draw) number(name string, low, high int64, generate func(*rand.Rand) int64) (n int64) {
	checkName("a draw", name)
	if d.random != nil {
		n = generate(d.random)
	} else if i := slices.IndexFunc(d.given, func(v faults.Value) bool { return v.Name == name }); i >= 0 {
		n, d.given = d.given[i].Number, slices.Delete(slices.Clone(d.given), i, i+1)
	}
	n = min(max(n, low), high)
	d.op.Values = append(d.op.Values, faults.Value{Name: name, Number: n})
	if d.script.narrated {
		d.shown = append(d.shown, fmt.Sprint(name, "=", n))
	}
	return n
}

// Int returns a number from low to high, and often one of those two. It panics if high is less.
func (d *Draw) Int(name string, low, high int) int {
	if high < low {
		panic(fmt.Sprintf("simtest: Draw.Int(%q, %d, %d): the range is empty", name, low, high))
	}
	return int(d.number(name, int64(low), int64(high), func(r *rand.Rand) int64 {
		inside := int64(low) + int64(r.Uint64N(max(1, uint64(high-low))))
		return oneOf(r, int64(low), int64(high), inside, inside, inside, inside)
	}))
}

// Key returns one of the run's few keys, from "k0" on, so that operations collide.
func (d *Draw) Key() string {
	return showAs(d, "key", fmt.Sprint("k", d.number("key", 0, maxKeys-1, func(r *rand.Rand) int64 { return r.Int64N(d.script.keys) })))
}

const maxKeys, maxSize = 8, 1 << 18

// Size returns a length from 0 to 256 KiB: mostly a small one, or one around the size of a page or
// a buffer.
func (d *Draw) Size() int {
	return int(d.number("size", 0, maxSize, func(r *rand.Rand) int64 {
		if r.Int64N(4) >= d.script.large {
			return oneOf(r, 0, 1, r.Int64N(32), r.Int64N(256))
		}
		boundary := oneOf[int64](r, 512, 4<<10, 4<<10, 16<<10, 32<<10, 32<<10, 64<<10, 128<<10)
		return boundary + oneOf(r, -1, 0, 1, -r.Int64N(64), r.Int64N(boundary)-boundary/2)
	}))
}

// ID returns a name that no other call of the run has, such as "app.7".
func (d *Draw) ID() string { return d.id }

// Value returns [Draw.ID], padded with dots to the length of [Draw.Size]. So a read shows which
// write it has seen.
func (d *Draw) Value() string { return d.id + strings.Repeat(".", max(0, d.Size()-len(d.id))) }

// Retry makes a call, and repeats it up to twice while it fails, as an application would.
func (d *Draw) Retry(ctx context.Context, call func() error) error {
	err := call()
	if err == nil || ctx.Err() != nil {
		return err
	}
	for retries := d.Int("retries", 0, 2); err != nil && retries > 0; retries-- {
		err = call()
	}
	return err
}

// Pick returns one of the values, and shrinks towards the first. It panics if there is none.
func Pick[T any](d *Draw, name string, values ...T) T {
	if len(values) == 0 {
		panic(fmt.Sprintf("simtest: Pick(%q) has no values", name))
	}
	return showAs(d, name, values[d.number(name, 0, int64(len(values)-1), func(r *rand.Rand) int64 { return r.Int64N(int64(len(values))) })])
}

// From returns a value of a generator, such as one of pgregory.net/rapid. The plan has its seed, so
// it replays, but shrinking only tries other seeds. Use [Draw.Int] and [Pick] where size matters.
func From[T any](d *Draw, name string, generator interface{ Example(seed ...int) T }) (value T) {
	const seeds = 1 << 20
	seed := d.number(name, 0, seeds, func(r *rand.Rand) int64 { return r.Int64N(seeds) })
	generate := func() { value = generator.Example(int(seed)) }
	if !simos.Available() {
		generate()
		return value
	}
	simos.Detached(generate) // it fills caches in the first run only
	return showAs(d, name, value)
}

// Setting returns one of the values for a whole run, such as the size of a pool. The fault-free run
// and single faults get the first, and random plans any. Call it while the world is built, or in a
// process. The name goes into plans, so it may have only letters, digits and _ . / -. Setting
// panics on any other name, or if there is no value.
func Setting[T any](w *World, name string, values ...T) T {
	if checkName("a setting", name); len(values) == 0 {
		panic(fmt.Sprintf("simtest: Setting(%q) has no values", name))
	}
	w.workloads.mutex.Lock()
	defer w.workloads.mutex.Unlock()
	chosen, setting := w.choices(), faults.Value{Name: name}
	isIt := func(v faults.Value) bool { return v.Name == name }
	if i := slices.IndexFunc(chosen.Settings, isIt); i >= 0 {
		return values[min(int(chosen.Settings[i].Number), len(values)-1)]
	}
	if w.given != nil && w.given.Random {
		setting.Number = w.stream(name, -1).Int64N(int64(len(values)))
	} else if w.given != nil && slices.ContainsFunc(w.given.Settings, isIt) {
		setting.Number = min(max(0, w.given.Settings[slices.IndexFunc(w.given.Settings, isIt)].Number), int64(len(values)-1))
	}
	chosen.Settings = append(chosen.Settings, setting)
	if j := w.core.Journal(); w.narrated {
		j.Settings = append(j.Settings, name+" = "+cmp.Or(valueText(values[setting.Number]), fmt.Sprint("value ", setting.Number)))
	}
	return values[setting.Number]
}

// stream depends on no other draw, so faults and schedules do not change a workload.
func (w *workloads) stream(name string, number int) *rand.Rand {
	return rand.New(&splitMix{uint64(digest.Sum(w.workloadSeed).Text(name).Numbers(int64(number)))})
}

// splitMix is SplitMix64, whose first outputs already differ for similar seeds.
type splitMix struct{ state uint64 }

func (s *splitMix) Uint64() uint64 {
	s.state += 0x9e3779b97f4a7c15
	z := (s.state ^ s.state>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }
