package finding

// The test's side of a story. A flaky test usually needs its fix at one of the lines that it has
// run while another goroutine was held, and those are rarely the lines that synchronize.

import (
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// maxTestLines keeps a story readable.
const maxTestLines = 5

// isOfTestFile is false for a line of an assertion library, unlike Source.InTest.
func isOfTestFile(line Source) bool { return strings.HasSuffix(line.Path, "_test.go") }

// fail is called on the goroutine of each failed assertion.
func (n *narrator) fail(site string) {
	if n.failing == nil && site == n.site {
		n.failing = n.track(hooks.Runtime.Switches.Self().Lineage)
	}
}

// testLineIn returns the innermost line of a test file in a stack, or zero. It is called at each
// visit, so it resolves each program counter only once.
func (n *narrator) testLineIn(stack []uintptr) Source {
	for _, pc := range stack {
		line, known := n.testLineAt[pc]
		if !known {
			lines := simos.Sources([]uintptr{pc})
			if i := slices.IndexFunc(lines, isOfTestFile); i >= 0 {
				line = lines[i]
			}
			n.testLineAt[pc] = line
		}
		if line.Line > 0 {
			return line
		}
	}
	return Source{}
}

// keepTestLines is called at the end of a hold, which may precede the failure. So it keeps the
// lines of every other goroutine.
func (n *narrator) keepTestLines(held *track) {
	byTrack := map[*track][]Source{}
	for _, other := range n.tracks {
		lines := slices.Collect(maps.Keys(other.testLines))
		lines = slices.DeleteFunc(lines, func(line Source) bool { return other.testLines[line] <= held.hold.step })
		slices.SortFunc(lines, func(a, b Source) int { return other.testLines[a] - other.testLines[b] })
		if other != held && len(lines) > 0 {
			byTrack[other] = lines[max(0, len(lines)-maxTestLines):]
		}
	}
	n.testLines[held.hold.index] = byTrack
}

// addFailingGoroutine adds the failing goroutine's lines to the decisive hold and the later ones.
func (n *narrator) addFailingGoroutine() {
	for i := max(0, n.Decisive()); i < len(n.Holds); i++ {
		if lines := n.testLines[i][n.failing]; len(lines) > 0 {
			n.Holds[i].addTestLines(n.failing.name, lines)
		}
	}
}

func (h *Hold) addTestLines(goroutine string, lines []Source) {
	i := slices.IndexFunc(h.Meanwhile, func(s Stretch) bool { return s.Goroutine == goroutine })
	if i < 0 {
		h.Meanwhile = append(h.Meanwhile, Stretch{Goroutine: goroutine, Lines: lines})
		return
	}
	stretch := &h.Meanwhile[i]
	stretch.Callers = slices.DeleteFunc(lines, func(line Source) bool { return slices.Contains(stretch.Lines, line) })
}

// shownCallers returns the innermost callers. If those lack a line of the tested module, or one of
// a test, it adds the innermost such line.
func shownCallers(callers []Source) []Source {
	inModule := slices.IndexFunc(callers, isOfModule)
	inTest := slices.IndexFunc(callers, isOfTestFile)
	var shown []Source
	for i, line := range callers {
		if i < maxCallers || i == inModule || i == inTest {
			shown = append(shown, line)
		}
	}
	return shown
}

func isOfModule(line Source) bool {
	return strings.HasPrefix(strings.TrimSuffix(line.Package, "_test")+"/", mainModule)
}
