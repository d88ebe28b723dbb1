package operators

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

// Watch is the name of the mutation that marks each statement that runs.
const Watch = "watch"

// Build makes a program with all mistakes that can be built, and forgets the others. If the target
// is Watched, the program also has the mutation Watch.
func (s *Source) Build(ctx context.Context, target rewrite.Target) error {
	target.Root = s.Root
	for {
		var mutations []rewrite.Mutation
		if target.Watched {
			mutations = append(mutations, s.watch())
		}
		for _, m := range s.Mistakes {
			mutations = append(mutations, m.Mutation)
		}
		err := rewrite.Build(ctx, target, mutations)
		var problems rewrite.Problems
		if !errors.As(err, &problems) {
			return err
		}
		broken := map[string]bool{}
		for _, problem := range problems {
			broken[problem.Mutation] = true
		}
		if broken[Watch] {
			return fmt.Errorf("statements cannot be watched: %w", err)
		}
		s.Mistakes = slices.DeleteFunc(s.Mistakes, func(m Mistake) bool { return broken[m.Name] })
	}
}

// watch marks statements by their numbers.
func (s *Source) watch() rewrite.Mutation {
	m := rewrite.Mutation{Name: Watch}
	for i, statement := range s.Statements {
		if !s.has(statement.File) {
			continue
		}
		m.Edits = append(m.Edits, rewrite.Edit{File: statement.File, Start: statement.start, End: statement.start, Text: fmt.Sprintf("%s(%d); ", rewrite.MarkCall, i)})
	}
	return m
}
