package operators

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

// Watch names the mutation that records statement coverage.
const Watch = "watch"

// Build builds a program with all mutants that compile, and removes the others from the source. If
// the target is Watched, the program also has the mutation Watch.
func (s *Source) Build(ctx context.Context, target rewrite.Target) error {
	target.Root = s.Root
	for {
		var mutations []rewrite.Mutation
		if target.Watched {
			mutations = append(mutations, s.coverageMutation())
		}
		for _, m := range s.Mutants {
			mutations = append(mutations, m.Mutation)
		}
		err := rewrite.Build(ctx, target, mutations)
		problems, ok := errors.AsType[rewrite.Problems](err)
		if !ok {
			return err
		}
		broken := map[string]bool{}
		for _, problem := range problems {
			broken[problem.Mutation] = true
		}
		if broken[Watch] {
			return fmt.Errorf("statements cannot be watched: %w", err)
		}
		s.Mutants = slices.DeleteFunc(s.Mutants, func(m Mutant) bool { return broken[m.Name] })
	}
}

// coverageMutation instruments each statement with its number.
func (s *Source) coverageMutation() rewrite.Mutation {
	m := rewrite.Mutation{Name: Watch}
	for i, statement := range s.Statements {
		if !s.has(statement.File) {
			continue
		}
		mark := fmt.Sprintf("%s(%d); ", rewrite.MarkCall, i)
		m.Edits = append(m.Edits, rewrite.Edit{File: statement.File, Start: statement.start, End: statement.start, Text: mark})
	}
	return m
}
