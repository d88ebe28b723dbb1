package testmodule

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/shipped"
)

// withSettings adds the GODEBUG defaults of the programs to a go.mod, and names those that it
// cannot add. One binary runs all programs, so they must agree.
func (m module) withSettings(goMod []byte) []byte {
	var lines string
	for _, setting := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.settings...)))) {
		key, _, _ := strings.Cut(setting, "=")
		lacksIt := func(settings []string) bool { return !slices.Contains(settings, setting) }
		switch {
		case regexp.MustCompile(`(?m)^\s*(godebug\s+)?` + regexp.QuoteMeta(key) + `=`).Match(goMod): // the user has decided
		case setting == shipped.AsyncTimers:
			fmt.Fprintf(m.out, "The tests run without GODEBUG=%s, which virtual time does not support.\n", setting)
		case slices.ContainsFunc(m.settings, lacksIt):
			fmt.Fprintf(m.out, "The tests run without GODEBUG=%s, since only some of your programs have it.\n", setting)
		default:
			lines += "\t" + setting + mark + "\n"
		}
	}
	if lines == "" {
		return goMod
	}
	return fmt.Appendf(goMod, "\ngodebug (\n%s)\n", lines)
}
