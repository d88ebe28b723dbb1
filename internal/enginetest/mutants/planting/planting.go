// Package planting builds one program with all mutants that rewrite source, and runs it with one
// mutant active per process. It needs a checkout of this project and the go command. It is the
// harness's own; users want [simtest].
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package planting

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const module = "github.com/fencepost-sim/fencepost"

// Program contains all mutants that rewrite source.
type Program struct{ folder string }

// The programs that Build can build. Judge only runs mutants, so it links and starts faster.
const (
	Simrun = "./cmd/simrun"
	Judge  = "./cmd/simrun/internal/judge"
)

// Build builds the program from the checkout around the current folder. Remove it afterwards.
func Build(ctx context.Context, program string) (*Program, error) {
	root, err := checkout()
	if err != nil {
		return nil, err
	}
	mutations, err := Mutations(root)
	if err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp("", "fencepost-mutants-")
	if err != nil {
		return nil, err
	}
	p := &Program{folder}
	if err := rewrite.Build(ctx, rewrite.Target{Root: root, Package: program, Output: p.path()}, mutations); err != nil {
		return nil, errors.Join(err, p.Remove())
	}
	return p, nil
}

// Remove deletes the program.
func (p *Program) Remove() error { return os.RemoveAll(p.folder) }

func (p *Program) path() string { return filepath.Join(p.folder, "simrun.exe") }

// Command runs the program with one mutant active.
func (p *Program) Command(ctx context.Context, mutant string, arguments ...string) *exec.Cmd {
	return mutation.Command(ctx, p.path(), mutant, arguments...)
}

// Here reports whether the mutant can run in this process: it rewrites no source, or is active.
func Here(m *mutants.Mutant) bool { return len(m.Source) == 0 || rewrite.Planted() == m.Name }

var errNoCheckout = errors.New("this mutant is a rewrite of the source, and has to be built: " +
	"call simrun inside a checkout of " + module + ", where the go command is installed")

// checkout returns the root of this module, searching upward from the current folder.
func checkout() (string, error) {
	folder, err := os.Getwd()
	if err != nil {
		return "", err
	}
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf("%w: %w", errNoCheckout, err)
	}
	for at := folder; ; at = filepath.Dir(at) {
		definition, err := os.ReadFile(filepath.Join(at, "go.mod"))
		if first, _, _ := strings.Cut(string(definition), "\n"); err == nil && strings.TrimSpace(first) == "module "+module {
			return at, nil
		}
		if at == filepath.Dir(at) {
			return "", fmt.Errorf("%w; %s is in none", errNoCheckout, folder)
		}
	}
}

// Mutations returns the edits of all mutants that rewrite source. The error names each mutant
// whose anchor text no longer matches.
func Mutations(root string) (all []rewrite.Mutation, err error) {
	for i := range mutants.All {
		m := &mutants.All[i]
		if len(m.Source) == 0 {
			continue
		}
		folder, further := m.Package, []string(nil)
		if folder == "" {
			folder, further = "engine", []string{"engine/internal/*"}
		}
		one := rewrite.Mutation{Name: m.Name}
		for _, piece := range m.Source {
			edit, mismatch := rewrite.Replace(root, folder, piece.Old, piece.New, further...)
			if mismatch != nil {
				err = errors.Join(err, fmt.Errorf("mutant %s does not fit its source any more: %w. "+
					"Update its Source in internal/enginetest/mutants", m.Name, mismatch))
			}
			one.Edits = append(one.Edits, edit)
		}
		all = append(all, one)
	}
	return all, err
}

// Result says whether a mutant was killed, and by which plan.
type Result struct {
	Name       string   `json:"name"`
	What       string   `json:"what"`
	Caught     string   `json:"caught"`     // the invariant that must kill it
	Properties []string `json:"properties"` // that were violated
	Violation  string   `json:"violation,omitempty"`
	Runs       int      `json:"runs"`   // until it was killed
	Faults     int      `json:"faults"` // of the shrunk plan
	Choices    int      `json:"choices"`
	Plan       string   `json:"plan,omitempty"` // shrunk
	Seed       uint64   `json:"seed"`
	Seconds    float64  `json:"seconds"` // by the wall clock, with shrinking
	Survived   string   `json:"survived,omitempty"`
}

// Hunt searches for a run that kills a mutant for which Here is true. It shrinks the faults of
// that run, and with whole also its schedule.
func Hunt(m *mutants.Mutant, whole bool) Result {
	shrink := scenarios.ShrinkFaults
	if whole {
		shrink = scenarios.Shrink
	}
	began := time.Now()
	result := Result{Name: m.Name, What: m.What, Caught: m.Caught, Properties: []string{}}
	kill, err := m.Hunt(shrink)
	result.Seconds = time.Since(began).Seconds()
	if err != nil {
		result.Survived = err.Error()
		return result
	}
	result.Properties, result.Runs, result.Violation = kill.Properties, kill.Runs, kill.Violation.String()
	result.Faults, result.Choices = len(kill.Plan.Faults), len(kill.Plan.Choices)
	result.Plan, result.Seed = kill.Plan.String(), kill.Seed
	return result
}

// HuntCommand is the subcommand by which Program.Hunt starts the program. Its arguments are the
// mutant's name and whole. The program calls Answer.
const HuntCommand = "hunt"

// Answer runs Hunt, and writes the result as the first and only message of package mutation's
// protocol.
func Answer(args []string, out io.Writer) error {
	for i := range mutants.All {
		if m := &mutants.All[i]; len(args) == 2 && m.Name == args[0] && Here(m) {
			return json.NewEncoder(out).Encode(Hunt(m, args[1] == "true"))
		}
	}
	return fmt.Errorf("%s %q: this program has no such mutant", HuntCommand, args)
}

// Hunt is the function Hunt in a child process that has the mutant active.
func (p *Program) Hunt(ctx context.Context, m *mutants.Mutant, whole bool) (Result, error) {
	command := p.Command(ctx, m.Name, HuntCommand, m.Name, strconv.FormatBool(whole))
	child, err := mutation.Start[struct{}, Result](command, 0)
	if exit, is := errors.AsType[*mutation.ExitError](err); is {
		err = fmt.Errorf("%s: %s", command.ProcessState, exit.Stderr)
	}
	if err != nil {
		return Result{}, fmt.Errorf("mutant %s: %w", m.Name, cmp.Or(context.Cause(ctx), err))
	}
	child.Close()
	return child.First, nil
}
