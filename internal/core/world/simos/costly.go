package simos

// Password hashes and RSA keys take longer than all the rest of a run, so the runs share their
// results. That helps only if the runs have the same salts. A process's ordinary random numbers
// shift with each retry and restart, so salts have streams of their own.

import (
	"crypto/sha256"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// maxCostlyResults bounds the cache. A hash has up to 1 kB, and a usual key a few.
const maxCostlyResults = 4096

// costlyCache holds digests of the arguments, and so no password.
type costlyCache struct {
	results sync.Map
	size    atomic.Int64
}

var costlyResults costlyCache

func (c *costlyCache) load(key []byte) any {
	defer SuspendCount()()
	result, _ := c.results.Load(sha256.Sum256(key)) // nil if it is missing
	return result
}

// store empties a full cache. One table needs far fewer results, so those are of earlier seeds.
func (c *costlyCache) store(key []byte, result any) {
	defer SuspendCount()()
	if c.size.Add(1)%maxCostlyResults == 0 {
		c.results.Clear()
	}
	c.results.Store(sha256.Sum256(key), result)
}

// saltStream gives one chain of calls on one host its salts, through all the lives of that host.
type saltStream struct {
	host, callers string
	size          int
}

func (k *Kernel) cacheCostly() {
	counters := map[saltStream]int64{}
	salt := func(p *hooks.SimProcess, size int) (seed uint64, ok bool) {
		defer SuspendCount()()
		callers := callersOfRandom(Callers(1))
		if len(callers) == 0 {
			return 0, false
		}
		isCertain := callers[0].Function == keyGenerator || packageOf(callers[0].Function) == bcrypt
		// The first caller is often a helper in another package.
		if !isCertain && !slices.ContainsFunc(callers[:min(2, len(callers))], derivesKeys) {
			return 0, false
		}
		stream := saltStream{p.Host, namesOf(callers), size}
		counters[stream]++ // a program may rely on each value being new
		sum := digest.Sum(k.Seed).Text(stream.host).Text(stream.callers)
		return uint64(sum.Numbers(int64(size), counters[stream])), true
	}
	hooks.Runtime.CacheCostly(&hooks.SimCostlyHooks{Load: costlyResults.load, Store: costlyResults.store, Salt: salt})
}

// keyGenerator is the function of the overlay that reads the random seed of an RSA key.
const keyGenerator = "crypto/rsa.simGenerateKey"

// callersOfRandom returns the innermost frames of the user's.
func callersOfRandom(stack []uintptr) (callers []runtime.Frame) {
	const most = 6
	for frames, more := runtime.CallersFrames(stack), true; more && len(callers) < most; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if frame.Function == keyGenerator || ofUser(frame) {
			callers = append(callers, frame)
		}
	}
	return callers
}

// namesOf prefers names to lines, which each edit moves. But the name of a closure says where it
// was inlined, and so depends on the compiler's flags.
func namesOf(callers []runtime.Frame) (names string) {
	for _, frame := range callers {
		name := frame.Function
		if strings.Contains(name, ".func") || strings.Contains(name, "-range") {
			name = lineOf(frame)
		}
		names += name + " "
	}
	return names
}

// bcrypt generates its own salts.
const bcrypt = "golang.org/x/crypto/bcrypt"

// keyDerivations take their salt from the caller.
var keyDerivations = []string{
	"golang.org/x/crypto/scrypt", "golang.org/x/crypto/argon2", "golang.org/x/crypto/pbkdf2", "crypto/pbkdf2",
}

// deriving has the packages that import one of those. It is set at the first use, without a
// sync.Once, whose lock parallel simulations would share.
var deriving atomic.Pointer[map[string]bool]

// derivesKeys reports whether a frame is in such a package.
func derivesKeys(frame runtime.Frame) bool {
	if deriving.Load() == nil {
		packages := map[string]bool{}
		for _, p := range hooks.Runtime.Packages() {
			imports := strings.Fields(p.Imports + " " + p.TestImports)
			if slices.ContainsFunc(imports, func(path string) bool { return slices.Contains(keyDerivations, path) }) {
				packages[p.Path] = true
			}
		}
		deriving.Store(&packages)
	}
	return (*deriving.Load())[packageOf(frame.Function)]
}
