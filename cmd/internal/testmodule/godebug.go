package testmodule

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// oldPatterns is a setting that could break a test: it changes the patterns of the test's own
// handlers.
const oldPatterns = "httpmuxgo121=1"

// withSettings adds the GODEBUG defaults of the programs to a go.mod, and names those that it
// cannot add. One binary runs all programs, so they must agree.
func (m module) withSettings(goMod []byte) []byte {
	var lines string
	var leftOut []string
	for _, setting := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.settings...)))) {
		key, _, _ := strings.Cut(setting, "=")
		lacksIt := func(settings []string) bool { return !slices.Contains(settings, setting) }
		switch {
		case regexp.MustCompile(`(?m)^\s*(godebug\s+)?` + regexp.QuoteMeta(key) + `=`).Match(goMod): // the user has decided
		case slices.ContainsFunc(m.settings, lacksIt), setting == oldPatterns:
			leftOut = append(leftOut, setting)
		default:
			lines += "\t" + setting + mark + "\n"
		}
	}
	if len(leftOut) > 0 {
		const format = "The tests run without GODEBUG=%s. If a program needs one of these, add a godebug line to the tests' go.mod.\n"
		fmt.Fprintf(m.out, format, strings.Join(leftOut, ","))
	}
	if lines == "" {
		return goMod
	}
	return fmt.Appendf(goMod, "\ngodebug (\n%s)\n", lines)
}
