package stress

// The files that list the known findings of an ordinary test.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// acceptedFile lists a test's known findings, beside its kept plans. Each line has a part of the
// failure's message, such as a source line, and then the reason.
const acceptedFile = "accepted"

// readAccepted returns findings without an Invariant, which stands for any.
func (s *slice) readAccepted() ([]runner.Known, error) {
	tests := s.Together
	if len(tests) == 0 {
		tests = slices.Compact([]string{s.t.Name(), s.name()})
	}
	return acceptedBy(tests...)
}

func acceptedBy(tests ...string) ([]runner.Known, error) {
	var accepted []runner.Known
	for _, test := range tests {
		path, text, err := runner.FolderOf(test).ReadBeside(acceptedFile)
		if err != nil {
			return nil, err
		}
		for number, line := range textfile.Lines(text) {
			words, err := textfile.Words(line)
			if err != nil || len(words) < 2 || words[0] == "" {
				return nil, fmt.Errorf(`%s: line %d must have a part of the message, and then a reason: "pool.go:88" fixed upstream`, path, number)
			}
			accepted = append(accepted, runner.Known{Message: words[0], Reason: strings.Join(words[1:], " ")})
		}
	}
	return accepted, nil
}

// isAcceptedBySubtest is for a test that reads memory statistics. That is usually split, so its
// subtests may have accepted findings of their own.
func (s *slice) isAcceptedBySubtest(v finding.Violation) bool {
	if !s.maySplit() || s.test.facts.measured.Load() == nil {
		return false
	}
	subtests := slices.Clone(s.subtests())
	for name := range s.test.facts.afterReading.Range {
		subtests = append(subtests, name.(string))
	}
	// Any subtest may have reported a violation of the parent, as through a helper that has its t.
	subtests = slices.DeleteFunc(subtests, func(name string) bool {
		return v.Test != "" && !AreNested(name, v.Test)
	})
	accepted, _ := acceptedBy(subtests...) // the search of each subtest reports an error
	return slices.ContainsFunc(accepted, func(k runner.Known) bool { return k.Describes(v) })
}
