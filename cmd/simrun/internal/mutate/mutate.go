// Package mutate is mutation testing: it changes the source in small ways, one at a time, and
// checks that a simulated run or a test fails.
package mutate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/mutation"
)

// defaultPackages are those that simulated runs go through.
var defaultPackages = []string{
	module + "engine", module + "engine/idempotency", module + "engine/idempotency/engineidem",
	module + "engine/idempotency/durable", module + "engine/idempotency/durable/pgconsumer",
	module + "internal/protocol/eventclaim", module + "internal/protocol/record",
	module + "internal/protocol/redisport", module + "engine/internal/...",
}

const module = "github.com/fencepost-sim/fencepost/"

// equivalents is this project's list of equivalent mutants.
const equivalents = "internal/enginetest/mutants/equivalent.txt"

// Options says what to mutate.
type Options struct {
	Packages   []string      // default: those of the engine's protocol
	Only       string        // part of a mutant's name, or its file and line
	Sample     int           // 0 for all
	Seed       uint64        // of the sample
	Budget     time.Duration // for each mutant
	Runs       int           // random ones among the simulated runs
	Equivalent string        // file that lists equivalent mutants
	Tests      bool          // run tests on the survivors of the simulation
}

type session struct {
	Options
	progress io.Writer
	score    Score
}

// Run tries the mutants. If the context ends, the score covers those tried so far.
func Run(ctx context.Context, options Options, progress io.Writer) (*Score, error) {
	if len(options.Packages) == 0 {
		options.Packages = defaultPackages
	}
	m := &session{Options: options, progress: progress}
	if err := m.run(ctx); err != nil {
		return nil, err
	}
	m.score.sum()
	return &m.score, nil
}

func (m *session) run(ctx context.Context) (err error) {
	source, err := operators.Read(".", m.Packages...)
	if err != nil {
		return err
	}
	if err := m.choose(source); err != nil {
		return err
	}
	folder, err := os.MkdirTemp("", "fencepost-mutate-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	simulated, others, err := splitByEvaluator(source)
	if err != nil {
		return err
	}
	if len(simulated.Mutants) > 0 {
		by := &simulation{program: filepath.Join(folder, "judge.exe"), randomRuns: m.Runs}
		if err := m.tryAll(ctx, simulated, by); err != nil {
			return err
		}
		m.score.Failing = by.failing
	}
	left := byUnit(others)
	if m.Tests {
		left = append(left, byUnit(m.survivors(simulated))...)
	}
	for i, one := range left {
		by := &tests{scratch: filepath.Join(folder, strconv.Itoa(i))}
		if err := m.tryAll(ctx, one, by); err != nil {
			return err
		}
		m.score.Failing = append(m.score.Failing, by.failing...)
	}
	return nil
}

// survivors returns the mutants that no simulated run killed.
func (m *session) survivors(simulated *operators.Source) *operators.Source {
	survives := map[string]bool{}
	for _, one := range m.score.Mutants {
		survives[one.Name] = one.Found == ""
	}
	left := *simulated
	left.Mutants = slices.DeleteFunc(slices.Clone(left.Mutants), func(m operators.Mutant) bool { return !survives[m.Name] })
	return &left
}

// choose removes the mutants that the options do not select.
func (m *session) choose(source *operators.Source) error {
	list, err := m.listed(source.Root)
	if err != nil {
		return err
	}
	m.score.Equivalent, _ = source.Exclude(list) // a test reports stale entries
	source.Mutants = slices.DeleteFunc(source.Mutants, func(one operators.Mutant) bool {
		return !strings.Contains(one.Name, m.Only) && m.Only != one.File && m.Only != fmt.Sprintf("%s:%d", one.File, one.Line)
	})
	if len(source.Mutants) == 0 {
		return fmt.Errorf("no mutant in %s has %q in its name; give a package, a function, a piece of source, "+
			"or a location like engine/retry.go or engine/retry.go:51",
			strings.Join(m.Packages, " "), m.Only)
	}
	if m.Sample > 0 {
		order := func(a, b operators.Mutant) int {
			return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Name, b.Name))
		}
		all := source.Mutants
		rand.New(rand.NewPCG(m.Seed, 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
		source.Mutants = all[:min(m.Sample, len(all))]
		slices.SortFunc(source.Mutants, order)
	}
	return nil
}

func (m *session) listed(root string) ([]mutation.Equivalent, error) {
	path := m.Equivalent
	if path == "" {
		path = filepath.Join(root, filepath.FromSlash(equivalents))
	}
	text, err := textfile.Read(path, textfile.Plan)
	if m.Equivalent == "" && errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("--equivalent: %w", err)
	}
	list, err := mutation.ParseEquivalents(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return list, nil
}

// An evaluator tries to kill mutants: by simulated runs, or by tests.
type evaluator interface {
	// prepare builds the programs, and runs a baseline without a mutant.
	prepare(ctx context.Context, source *operators.Source, say func(string)) error
	try(ctx context.Context, one *operators.Mutant, budget time.Duration) (trials.Result, error)
}

// tryAll tries every mutant of the source, until the context is done.
func (m *session) tryAll(ctx context.Context, source *operators.Source, by evaluator) error {
	all := slices.Clone(source.Mutants)
	bar := terminal.NewProgress(m.progress, len(all))
	defer bar.Clear()
	if err := by.prepare(ctx, source, bar.Say); ctx.Err() != nil {
		m.score.Interrupted = true // the results so far still count
		return nil
	} else if err != nil {
		return err
	}
	m.score.dropUnbuilt(all, source.Mutants)
	results := make([]*mutantResult, len(source.Mutants))
	_, byTests := by.(*tests)
	done := explore.Counter(func(done, survive int) {
		bar.Say(fmt.Sprintf("%d of %d mutants, %d survive", done, len(results), survive))
	})
	err := explore.Each(len(results), func(i int) error {
		one := &source.Mutants[i]
		result, err := by.try(ctx, one, m.Budget)
		if err == nil {
			results[i] = &mutantResult{
				Name: one.Name, Kind: one.Kind, File: one.File, Line: one.Line,
				Result: result, ByTests: byTests && result.Found != "",
			}
			done(result.Found == "")
		}
		return err
	})
	for _, result := range results {
		if result != nil {
			m.score.add(*result)
		}
	}
	if ctx.Err() != nil {
		m.score.Interrupted = true
		return nil
	}
	return err
}
