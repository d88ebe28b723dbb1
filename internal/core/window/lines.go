package window

// Which line of a stack to name, and the source around it.

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// commonCaller returns the function in which two stacks part, or "". That is where the two calls
// stand side by side, however many layers lie below them.
func commonCaller(a, b []finding.Source) string {
	for i, k := len(a)-1, len(b)-1; i >= 0 && k >= 0 && a[i].Function == b[k].Function; i, k = i-1, k-1 {
		if a[i] != b[k] {
			return a[i].Function
		}
	}
	return ""
}

// callsNext matches the usual ways in which a middleware calls its handler.
var callsNext = regexp.MustCompile(`\b(ServeHTTP|[nN]ext|handler)\(`)

// isMiddleware reports whether a function of a step's stack only passes the request on. Its line
// would say nothing about the step.
func isMiddleware(function string, s *step) bool {
	i := slices.IndexFunc(s.lines, func(line finding.Source) bool { return line.Function == function })
	return i > 0 && callsNext.MatchString(textOf(s.lines[i]))
}

// textOf returns "" if the file cannot be read, as after a build with -trimpath.
func textOf(at finding.Source) string {
	source, err := os.ReadFile(at.Path)
	lines := strings.Split(string(source), "\n")
	if err != nil || at.Line < 1 || at.Line > len(lines) {
		return ""
	}
	return clip.To(timeline.Printable(lines[at.Line-1]), 120)
}

// DecidingLine returns the place and the text of the decisive call, or "".
func (w Window) DecidingLine() string {
	lines := w.Lines()
	if len(lines) == 0 {
		return ""
	}
	if text := textOf(lines[0]); text != "" {
		return lines[0].String() + "  " + text
	}
	return ""
}

// place returns Call.At and Call.Place. isRepeat says that the window has one stack twice.
func (t *Trace) place(s *step, common string, isRepeat bool) (finding.Source, string) {
	if isMiddleware(common, s) {
		common = ""
	}
	lines := s.lines
	for len(lines) > 1 && lines[0].Function != common && t.isWrapper(lines[0], lines[1], s) {
		lines = lines[1:]
	}
	switch i := slices.IndexFunc(lines, func(line finding.Source) bool { return line.Function == common }); {
	case len(lines) == 0, s.Backend == faultspec.Network && finding.IsOfDependency(lines[0]): // a framework's answer
		return finding.Source{}, ""
	case i > 0:
		return lines[i], t.name(lines[i]) + " (in " + t.name(lines[0]) + ")"
	case i == 0, len(lines) == 1, callsNext.MatchString(textOf(lines[1])):
		return lines[0], t.name(lines[0])
	}
	return lines[0], t.name(lines[0]) + " (from " + t.callersOf(lines, isRepeat) + ")"
}

// callersOf takes at least two lines. If both are in one file, both may be of a helper, and a
// repeat has no other call that would show the handler.
func (t *Trace) callersOf(lines []finding.Source, isRepeat bool) string {
	switch call, caller := lines[0], lines[1]; {
	case len(lines) == 2:
	case strings.HasPrefix(call.Function, caller.Function+".func"): // as a helper's deferred commit
		return t.name(lines[2])
	case isRepeat && caller.Path == call.Path && lines[2].Path != call.Path && !callsNext.MatchString(textOf(lines[2])):
		return t.name(caller) + ", " + t.name(lines[2])
	}
	return t.name(lines[1])
}

// name adds the folder if the run has another file of that name.
func (t *Trace) name(line finding.Source) string {
	isNamesake := func(other finding.Source) bool { return other.Path != line.Path && other.File() == line.File() }
	if slices.ContainsFunc(t.steps, func(s *step) bool { return slices.ContainsFunc(s.lines, isNamesake) }) {
		return path.Base(path.Dir(line.Path)) + "/" + line.String()
	}
	return line.String()
}

// isWrapper reports whether a line sends another kind of call for another caller.
func (t *Trace) isWrapper(line, caller finding.Source, s *step) bool {
	return slices.ContainsFunc(t.steps, func(other *step) bool {
		i := slices.Index(other.lines, line)
		return i >= 0 && i+1 < len(other.lines) && other.lines[i+1] != caller && other.Point != s.Point && !timeline.IsHandshake(other.Point)
	})
}

// Excerpt is the source around the lines that a window has in one file.
type Excerpt struct {
	File  string
	Lines []SourceLine
}

// SourceLine is a line of an Excerpt. Fate is set if it makes a call of the window.
type SourceLine struct {
	Number     int
	Text, Fate string
	// AfterGap says that lines are left out before it.
	AfterGap bool
}

// Excerpts leaves out the files that cannot be read, as after a build with -trimpath.
func (w Window) Excerpts() (all []Excerpt) {
	var paths []string
	for _, c := range w.Calls {
		if slices.Contains(paths, c.At.Path) {
			continue
		}
		paths = append(paths, c.At.Path)
		if source, err := os.ReadFile(c.At.Path); err == nil {
			all = append(all, Excerpt{c.At.File(), w.linesAround(c.At.Path, string(source))})
		}
	}
	return all
}

func (w Window) linesAround(path, source string) (shown []SourceLine) {
	const context = 3
	for i, text := range strings.Split(source, "\n") {
		line := SourceLine{Number: i + 1}
		var isNear bool
		var fates []string
		for _, c := range w.Calls {
			distance := max(c.At.Line-line.Number, line.Number-c.At.Line)
			isNear = isNear || (c.At.Path == path && distance <= context)
			if c.At.Path == path && distance == 0 {
				fates = append(fates, c.Fate)
			}
		}
		if isNear {
			line.Text = clip.To(redact.Text(strings.TrimRight(text, "\r")), 160)
			line.Fate = strings.Join(fates, "; ")
			line.AfterGap = len(shown) > 0 && shown[len(shown)-1].Number < i
			shown = append(shown, line)
		}
	}
	return shown
}
