package stress

// The patterns and the command lines that select a test.

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// selecting returns the pattern that selects the test, and those of its subtests that --run names.
func (c *Config) selecting(t *Test) string {
	if t.Members != nil {
		return shell.RunPattern(t.Members...)
	}
	var patterns []string
	for _, subtests := range c.subtestPattern(t.Name) {
		patterns = append(patterns, shell.RunPattern(t.Name)+"/"+subtests)
	}
	return cmp.Or(strings.Join(patterns, "|"), shell.RunPattern(t.Name))
}

// command returns the command line of simrun stress for a test's package, with the flags that
// change the test's runs or their verdict.
func (c *Config) command(t *Test, race bool) string {
	words := append([]string{"stress", t.Package.ImportPath}, c.buildFlags(race)...)
	for _, flag := range c.testFlags() {
		words = append(words, strings.SplitN(flag, "=", 2)...)
	}
	if c.Margin > 0 {
		words = append(words, "--margin", c.Margin.String())
	}
	for _, arg := range slices.Concat(c.Args, t.args) {
		words = append(words, fmt.Sprint("--arg=", arg))
	}
	return shell.Simrun(words...)
}

// Selects reports whether Run selects a test or subtest, or one of its subtests.
func (c *Config) Selects(test string) bool {
	names := strings.Split(test, "/")
	return slices.ContainsFunc(splitPattern(c.Run, '|'), func(alternative string) bool {
		levels := splitPattern(alternative, '/')
		for i := range min(len(names), len(levels)) {
			if matches, _ := regexp.MatchString(levels[i], names[i]); !matches { // the pattern was checked
				return false
			}
		}
		return true
	})
}

// subtestPattern returns what the alternatives of --run ask of a test's subtests, or nil for all.
func (c *Config) subtestPattern(test string) (patterns []string) {
	for _, alternative := range splitPattern(c.Run, '|') {
		levels := splitPattern(alternative, '/')
		if matches, _ := regexp.MatchString(levels[0], test); matches && len(levels) == 1 { // it was checked
			return nil
		} else if matches {
			patterns = append(patterns, strings.Join(levels[1:], "/"))
		}
	}
	return patterns
}

// splitPattern splits a pattern as package testing does: not in brackets, nor after a backslash.
func splitPattern(pattern string, separator byte) (parts []string) {
	start, brackets, parentheses := 0, 0, 0
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\':
			i++
		case c == '[':
			brackets++
		case c == ']':
			brackets = max(0, brackets-1)
		case brackets > 0:
		case c == '(':
			parentheses++
		case c == ')':
			parentheses--
		case c == separator && parentheses == 0:
			parts, start = append(parts, pattern[start:i]), i+1
		}
	}
	return append(parts, pattern[start:])
}
