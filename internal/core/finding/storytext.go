package finding

// A story as text, with the source of its lines.

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// find returns the line of a violation with the path of its source, or zero if there is none.
func (n *narrator) find(v Violation) Source {
	lines := v.Lines()
	if len(lines) == 0 {
		return Source{}
	}
	line := lines[0]
	if filepath.IsAbs(line.Path) {
		return line
	}
	// The build has trimmed its path, or only the name of its file is known.
	file, found := line.File(), ""
	for visited := range n.hits {
		if visited.File() == file {
			found = max(found, visited.Path)
		}
	}
	if _, missing := os.Stat(file); found == "" && missing == nil {
		found, _ = filepath.Abs(file) // without it there is no source
	}
	if found == "" {
		return Source{}
	}
	line.Path = filepath.ToSlash(found)
	line.InTest = isOfTestFile(line)
	return line
}

// Text tells the story that ends with a violation. It is "" without a hold.
func (s Story) Text(v Violation) string {
	var text strings.Builder
	say := func(label, format string, values ...any) {
		fmt.Fprintf(&text, "%-10s"+format+"\n", append([]any{label}, values...)...)
	}
	show := func(lines ...Source) {
		for _, line := range lines {
			if line.Line > 0 {
				text.WriteString(strings.TrimRight(fmt.Sprintf("%12s%-22s %s", "", line, sourceText(line)), " ") + "\n")
			}
		}
	}
	groups := s.groups()
	groups = groups[max(0, len(groups)-search.FewSwitches):]
	if len(groups) > 0 && groups[0].first > 0 {
		say("switches", "%d come first, and then these:", groups[0].first)
	}
	for _, group := range groups {
		h := s.Holds[group.last]
		if group.last < s.Decisive() {
			h = h.inBrief()
		}
		if h.Span > 0 && (h.Span > MereSwitch || v.Expired.InPause) {
			say("pause", "of %v at %s, in %s", h.Span, h.At(), h.At().Function)
		} else {
			say("switch", "at %s, in %s", h.At(), h.At().Function)
		}
		say("", "%s %s", h.Goroutine, h.how())
		show(h.From, h.To)
		if len(h.Callers) > 0 {
			say("", "called from %s", joined(shownCallers(h.Callers)))
		}
		if len(h.FromCallers) > 0 {
			say("", "%s was called from %s", h.From, joined(shownCallers(h.FromCallers)))
		}
		if len(h.StartedFrom) > 0 {
			say("", "it was started from %s", joined(shownCallers(h.StartedFrom)))
		}
		if others := group.last - group.first; others == 1 {
			say("", "another goroutine is held at the same line")
		} else if others > 1 {
			say("", "%d more goroutines are held at the same line", others)
		}
		for _, other := range h.Meanwhile {
			if other.Omitted > 0 {
				say("meanwhile", "%s runs these lines, and %d more", other.Goroutine, other.Omitted)
			} else {
				say("meanwhile", "%s runs", other.Goroutine)
			}
			show(other.Lines...)
			if len(other.Callers) > 0 {
				say("", "called from")
				show(other.Callers...)
			}
		}
	}
	if timer := v.Expired; timer.Line > 0 && slices.ContainsFunc(s.Holds, func(h Hold) bool { return h.Span > 0 }) {
		owner := "a timer"
		if timer.OfTest {
			owner = "the test's timer"
		}
		say("expires", "%s, which was set at", owner)
		show(timer.Source)
	}
	if len(s.Holds) > 0 && s.Failed.Line > 0 {
		say("then", "%s fails at", cmp.Or(v.Test, v.Process, "the run"))
		show(s.Failed)
	}
	return text.String()
}

func joined(lines []Source) string {
	var names []string
	for _, line := range lines {
		names = append(names, line.String())
	}
	return strings.Join(names, ", ")
}

const (
	// MereSwitch is the longest pause that only lets the other goroutines run.
	MereSwitch = time.Microsecond
	maxCallers = 4
)

// holdGroup has the indexes of consecutive holds, with both ends.
type holdGroup struct{ first, last int }

// groups joins the pauses of several goroutines at one line, which are told once.
func (s Story) groups() []holdGroup {
	var groups []holdGroup
	for i, h := range s.Holds {
		if i > 0 && h.pausesLike(s.Holds[i-1]) {
			groups[len(groups)-1].last = i
		} else {
			groups = append(groups, holdGroup{i, i})
		}
	}
	return groups
}

func (h Hold) pausesLike(other Hold) bool {
	return h.Span > MereSwitch && other.Span > MereSwitch && h.At() == other.At() && h.Goroutine != other.Goroutine
}

// inBrief keeps only where the last goroutine has got to, for a hold that leads up to another.
func (h Hold) inBrief() Hold {
	const maxLines = 2
	if len(h.Meanwhile) > 0 {
		last := h.Meanwhile[len(h.Meanwhile)-1]
		dropped := max(0, len(last.Lines)-maxLines)
		h.Meanwhile = []Stretch{{Goroutine: last.Goroutine, Lines: last.Lines[dropped:], Omitted: last.Omitted + dropped}}
	}
	return h
}

func (h Hold) how() string {
	switch {
	case h.Late && h.To.Line == 0:
		return "is late to run after"
	case h.Late:
		return "is late to run between"
	case h.From.Line == 0:
		return "has not synchronized yet, and stops before"
	}
	return "stops between"
}

// sourceText returns a line as it is in its file, or "". A select says nothing without its cases.
func sourceText(at Source) string {
	const width = 100
	content, _ := os.ReadFile(at.Path) // a build with -trimpath has no such file
	lines := strings.Split(string(content), "\n")
	if at.Line > len(lines) {
		return ""
	}
	text := strings.TrimSpace(lines[at.Line-1])
	if indent, is := strings.CutSuffix(strings.TrimRight(lines[at.Line-1], "\r"), "select {"); is {
		for _, line := range lines[at.Line:] {
			if rest, level := strings.CutPrefix(line, indent); level && (strings.HasPrefix(rest, "case ") || strings.HasPrefix(rest, "default:")) {
				rest, _, _ = strings.Cut(rest, "//")
				text += " " + strings.TrimSpace(rest)
			} else if level && strings.HasPrefix(rest, "}") {
				text += " }"
				break
			}
		}
	}
	return clip.To(strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, redact.Text(text)), width)
}
