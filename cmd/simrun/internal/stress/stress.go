// Package stress runs the unchanged tests of packages under the search. Each test gets a process of
// its own, so one that crashes or hangs for real costs no other its verdict.
package stress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	_ "github.com/fencepost-sim/fencepost" // the source of the harness
	"github.com/fencepost-sim/fencepost/internal/core/page"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
)

// Config is one call of simrun stress.
type Config struct {
	core.Request // its Budget is that of all tests
	Packages     []string
	Run, Skip    string
	Tags         string
	Race, Short  bool
	Timeout      time.Duration // of one test, beyond its share of the budget
}

// Test is a top-level test, and its result.
type Test struct {
	overlay.TestedPackage
	Name string
	core.Result
	Took time.Duration

	binary string
}

// Search builds the tests and searches each. It calls done after each, never concurrently.
func (c *Config) Search(ctx context.Context, progress io.Writer, done func(t *Test, finished, of int)) ([]*Test, error) {
	folder, err := os.MkdirTemp("", "fencepost-stress-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	if c.Report != "" {
		if c.Report, err = filepath.Abs(c.Report); err != nil {
			return nil, err
		}
	}
	tests, err := c.build(ctx, folder, progress)
	if err != nil {
		return nil, err
	}
	if c.Replay && len(tests) > 1 {
		return nil, fmt.Errorf("--replay needs one test, but %d match; select it with --run", len(tests))
	}
	workers := min(runtime.GOMAXPROCS(0), len(tests))
	if !c.Replay {
		fmt.Fprintf(progress, "searching %s for %v, %d at a time\n", page.Plural(len(tests), "test"), c.Budget, workers)
	}
	deadline, finished := time.Now().Add(c.Budget), 0
	var mutex sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	for i, test := range tests {
		group.Go(func() error {
			// What earlier tests have left over goes to the later ones.
			turns := (len(tests) - i + workers - 1) / workers
			share := max(time.Until(deadline)/time.Duration(turns), time.Millisecond)
			if err := c.search(ctx, test, share, runtime.GOMAXPROCS(0)/workers); err != nil {
				return fmt.Errorf("%s %s: %w", test.ImportPath, test.Name, err)
			}
			mutex.Lock()
			defer mutex.Unlock()
			finished++
			done(test, finished, len(tests))
			return nil
		})
	}
	return tests, group.Wait()
}

func (c *Config) buildFlags() (flags []string) {
	if c.Tags != "" {
		flags = append(flags, "-tags="+c.Tags)
	}
	if c.Race {
		flags = append(flags, "-race")
	}
	return flags
}

func (c *Config) build(ctx context.Context, folder string, progress io.Writer) (tests []*Test, err error) {
	flags := c.buildFlags()
	if c.Debug {
		flags = append(flags, "-gcflags=all=-N -l")
	}
	build, err := overlay.PrepareStress(flags, progress)
	if err != nil {
		return nil, err
	}
	packages, err := build.Packages(c.Packages)
	if err != nil {
		return nil, err
	}
	for i, p := range packages {
		fmt.Fprintf(progress, "building %s (%d of %d)\n", p.ImportPath, i+1, len(packages))
		binary := filepath.Join(folder, strings.ReplaceAll(p.ImportPath, "/", "-")+".test")
		if err := build.Compile(ctx, p.ImportPath, binary); err != nil {
			return nil, err
		}
		names, err := c.list(ctx, &Test{TestedPackage: p, binary: binary})
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			tests = append(tests, &Test{TestedPackage: p, Name: name, binary: binary})
		}
	}
	if len(tests) == 0 {
		return nil, errors.New("no test matches in " + strings.Join(c.Packages, " "))
	}
	return tests, nil
}
