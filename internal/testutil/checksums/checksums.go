// Package checksums tests that the plans of a large program replay in other OS processes.
package checksums

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/simtest"
)

var plans = flag.Int("plans", 20, "how many plans must replay in other processes")

const childVariable = "FENCEPOST_TEST_CHECKSUMS"

var printed = regexp.MustCompile(`(?m)^checksum .*`)

// Compare runs random plans of outages in two fresh processes, which differ in their cores, their
// garbage collector and the order of the plans. Each run must have the same scheduling checksum
// and journal in both. The outages hit the members before the given virtual time.
func Compare(t *testing.T, options simtest.Options, build func(*simtest.World), until time.Duration, members ...string) {
	if order := os.Getenv(childVariable); order != "" {
		for i := range *plans {
			if order == "backward" {
				i = *plans - 1 - i
			}
			options.Seed, options.Plan = uint64(1+i), planOf(i, until, members)
			report, err := simtest.Explore(options, build)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Printf("checksum %04d %x %.16s %q\n", i, report.Journal.Goroutines.Checksum, report.Journal.Hash(), options.Plan)
		}
		return
	}
	in := func(environment ...string) []string {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+shell.RunPattern(t.Name()), fmt.Sprint("-plans=", *plans))
		child.Env = append(os.Environ(), environment...)
		out, err := child.CombinedOutput()
		lines := printed.FindAllString(string(out), -1)
		if slices.Sort(lines); err != nil || len(lines) != *plans {
			t.Fatalf("%v: %v\n%s", environment, err, out)
		}
		return lines
	}
	one, other := in(childVariable+"=forward", "GOMAXPROCS=1"), in(childVariable+"=backward", "GOMAXPROCS=4", "GOGC=10")
	for i := range one {
		if one[i] != other[i] {
			t.Errorf("a run differs:\n%s\n%s", one[i], other[i])
		}
	}
}

func planOf(number int, until time.Duration, members []string) string {
	r, plan := rand.New(rand.NewPCG(uint64(number), 0)), "schedule seeded\n"
	kinds := []string{"terminate", "terminate", "crash", "power-loss", "partition", "freeze"}
	for range 1 + r.IntN(3) {
		at := (time.Second + time.Duration(r.Int64N(int64(until)))).Round(time.Millisecond)
		plan += fmt.Sprintf("fault %s process=%s point=time.%v span=%ds\n", kinds[r.IntN(len(kinds))], members[r.IntN(len(members))], at, 1+r.IntN(8))
	}
	return plan
}
