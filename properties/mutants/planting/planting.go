// Package planting builds a program with the mutants that are rewrites of the source, all of them
// in one program, and runs it: each process has one of them. For that it needs a checkout of this
// project, and the go command.
package planting

import (
	"bytes"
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

	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
	"github.com/fencepost-sim/fencepost/properties/mutants"
	"github.com/fencepost-sim/fencepost/scenarios"
)

const module = "github.com/fencepost-sim/fencepost"

// Program has all mutants that are rewrites of the source.
type Program struct{ folder string }

// What Build can make. Both can hunt mutants; the judge can do nothing else, and is built and
// started sooner.
const (
	Simrun = "./cmd/simrun"
	Judge  = "./cmd/simrun/internal/judge"
)

// Build makes the program from the checkout in which the current folder is. Remove it in the end.
func Build(ctx context.Context, program string) (*Program, error) {
	root, err := checkout()
	if err != nil {
		return nil, err
	}
	planted, err := Mutations(root)
	if err != nil {
		return nil, err
	}
	folder, err := os.MkdirTemp("", "fencepost-mutants-")
	if err != nil {
		return nil, err
	}
	p := &Program{folder}
	if err := rewrite.Build(ctx, rewrite.Target{Root: root, Package: program, Output: p.path()}, planted); err != nil {
		return nil, errors.Join(err, p.Remove())
	}
	return p, nil
}

// Remove deletes the program.
func (p *Program) Remove() error { return os.RemoveAll(p.folder) }

func (p *Program) path() string { return filepath.Join(p.folder, "simrun.exe") }

// Command is the program with one mutant in it.
func (p *Program) Command(ctx context.Context, mutant string, arguments ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, p.path(), arguments...)
	command.Env = append(os.Environ(), rewrite.Switch+"="+mutant)
	return command
}

// Here tells whether this process can have the mutant: it needs no program of its own, or this is
// it.
func Here(m *mutants.Mutant) bool { return len(m.Source) == 0 || rewrite.Planted() == m.Name }

// errNoCheckout says what is needed.
var errNoCheckout = errors.New("this mutant is a rewrite of the source, and has to be built: call simrun inside a checkout of " + module + ", where the go command is installed")

// checkout is the folder of this module in which the current folder is.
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

// Mutations are the mutants that are rewrites of the source, as they fit the checkout. The error
// names all that do not fit.
func Mutations(root string) (all []rewrite.Mutation, err error) {
	for i := range mutants.All {
		m := &mutants.All[i]
		if len(m.Source) == 0 {
			continue
		}
		folder := m.Package
		if folder == "" {
			folder = "engine"
		}
		mutation := rewrite.Mutation{Name: m.Name}
		for _, piece := range m.Source {
			edit, misfit := rewrite.Replace(root, folder, piece.Old, piece.New)
			if misfit != nil {
				err = errors.Join(err, fmt.Errorf("mutant %s does not fit its source any more: %w. "+
					"Update its Source in properties/mutants", m.Name, misfit))
			}
			mutation.Edits = append(mutation.Edits, edit)
		}
		all = append(all, mutation)
	}
	return all, err
}

// Result is what became of a mutant that was hunted.
type Result struct {
	Name       string   `json:"name"`
	What       string   `json:"what"`
	Caught     string   `json:"caught"`     // the property that must find it
	Properties []string `json:"properties"` // that were violated
	Violation  string   `json:"violation,omitempty"`
	Runs       int      `json:"runs"`   // until then
	Faults     int      `json:"faults"` // of the shrunk plan
	Choices    int      `json:"choices"`
	Plan       string   `json:"plan,omitempty"` // shrunk
	Seed       uint64   `json:"seed"`
	Seconds    float64  `json:"seconds"` // by the wall clock, with shrinking
	Survived   string   `json:"survived,omitempty"`
}

// Hunt hunts a mutant that this process can have. Its schedule is shrunk, too, if the whole plan
// is.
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

// HuntCommand is how Program.Hunt calls the program, with the name of the mutant and whether to
// shrink the whole plan. The program calls Answer.
const HuntCommand = "hunt"

// Answer writes the result of the hunt to out.
func Answer(args []string, out io.Writer) error {
	for i := range mutants.All {
		if m := &mutants.All[i]; len(args) == 2 && m.Name == args[0] && Here(m) {
			return json.NewEncoder(out).Encode(Hunt(m, args[1] == "true"))
		}
	}
	return fmt.Errorf("%s %q: this program has no such mutant", HuntCommand, args)
}

// Hunt hunts a mutant in a process of its own.
func (p *Program) Hunt(ctx context.Context, m *mutants.Mutant, whole bool) (Result, error) {
	command := p.Command(ctx, m.Name, HuntCommand, m.Name, strconv.FormatBool(whole))
	command.Env = append(command.Env, "GOMAXPROCS=1") // there is a process for each core
	var problems bytes.Buffer
	command.Stderr = &problems
	said, err := command.Output()
	if ctx.Err() != nil {
		return Result{}, fmt.Errorf("mutant %s: %w", m.Name, context.Cause(ctx))
	}
	var result Result
	if err := errors.Join(err, json.Unmarshal(said, &result)); err != nil {
		return Result{}, fmt.Errorf("mutant %s: %w: %s%s", m.Name, err, said, problems.String())
	}
	return result, nil
}
