package stress

// Printing a search as text while it goes on.

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// Printer is a Listener that writes a format. End writes what follows the search, and returns the
// first error of any write.
type Printer interface {
	Listener
	End(*Outcome) error
}

// Status shows the progress of a search. It is a Listener that ignores the results.
type Status struct {
	Out io.Writer
	// Live says that Out is a terminal, which gets one line that is rewritten.
	Live bool

	shown    string
	lastLine time.Time
}

// Progress implements Listener.
func (s *Status) Progress(p Progress) {
	const interval = 10 * time.Second
	line := fmt.Sprintf("%d of %d tests searched, %s, %v left", p.Searched, p.Tests, page.Plural(p.Causes, "cause"), p.Left.Round(time.Second))
	if p.Tests == 0 {
		line = "still building"
	}
	switch {
	case s.Live:
		s.clear()
		s.shown = line
		fmt.Fprint(s.Out, line)
	case s.lastLine.IsZero():
		s.lastLine = time.Now()
	case time.Since(s.lastLine) > interval:
		s.lastLine = time.Now()
		fmt.Fprintln(s.Out, line)
	}
}

// clear removes the live line, before anything else is printed.
func (s *Status) clear() {
	if s.shown != "" {
		fmt.Fprint(s.Out, "\r"+strings.Repeat(" ", len(s.shown))+"\r")
		s.shown = ""
	}
}

// Announce implements Listener.
func (s *Status) Announce(text string) {
	s.clear()
	fmt.Fprintln(s.Out, inert.Text(text))
}

// Broken implements Listener.
func (*Status) Broken(*Package) {}

// Tell implements Listener.
func (s *Status) Tell(text string) { s.Announce(strings.TrimRight(text, "\n")) }

// Found implements Listener.
func (*Status) Found(*Test, []*Finding) {}

// Confirmed implements Listener.
func (*Status) Confirmed(*Finding) {}

// Finished implements Listener.
func (*Status) Finished(*Test) {}

// silent passes on only the progress of a search whose results have to wait for a verdict.
type silent struct{ Listener }

func (silent) Broken(*Package)         {}
func (silent) Found(*Test, []*Finding) {}
func (silent) Confirmed(*Finding)      {}
func (silent) Finished(*Test)          {}

// Text prints each failure when it is found, its confirmation later, and all else at the end.
type Text struct {
	Status
	Results io.Writer
	// Verbose lists every test, and AllMargins every result that depends on timing.
	Verbose, AllMargins bool

	err error
}

func (p *Text) print(text string) {
	p.clear()
	_, err := io.WriteString(p.Results, inert.Text(text))
	p.err = cmp.Or(p.err, err)
}

// Tell implements Listener.
func (p *Text) Tell(text string) { p.print(text + "\n") }

// Broken implements Listener.
func (p *Text) Broken(broken *Package) { p.print(broken.brokenText() + "\n") }

// Found implements Listener.
func (p *Text) Found(_ *Test, findings []*Finding) {
	for _, f := range findings {
		p.print(f.textWhenFound() + "\n")
	}
}

// textWhenFound tells the story of each cause once.
func (f *Finding) textWhenFound() string {
	if f == f.Group.Findings[0] {
		return f.text()
	}
	return f.briefText()
}

// Confirmed implements Listener.
func (p *Text) Confirmed(f *Finding) {
	if f.Fails() { // a margin is printed at the end
		p.print(f.confirmationText() + "\n")
	}
}

// End implements Printer.
func (p *Text) End(o *Outcome) error {
	var text strings.Builder
	for _, t := range o.Tests() {
		text.WriteString(t.closingText(p.Verbose))
	}
	text.WriteString(p.marginsText(o))
	for _, cause := range o.Causes {
		if !cause.Fails() {
			text.WriteString("\n" + cause.marginText())
		}
	}
	if text.Len() > 0 {
		text.WriteString("\n")
	}
	p.print(text.String() + o.Summary())
	return p.err
}

// marginText describes a cause that is a narrow margin.
func (c *Cause) marginText() string {
	text := c.Example().text()
	for _, f := range c.Findings {
		if f != c.Example() {
			text += f.timingLine()
		}
	}
	return text
}

func (p *Text) marginsText(o *Outcome) string {
	const shownByDefault = 3
	margins := o.margins()
	// A group of tests does not count, since the user has selected only its members.
	single := len(slices.DeleteFunc(o.Tests(), func(t *Test) bool { return t.Members != nil })) <= 1
	hidden := 0
	if !p.Verbose && !p.AllMargins && !single {
		hidden = max(0, len(margins)-shownByDefault)
	}
	var text strings.Builder
	for _, f := range margins[:len(margins)-hidden] {
		if p.Verbose || single {
			text.WriteString(f.text() + "\n")
		} else {
			text.WriteString(f.timingLine())
		}
	}
	if hidden > 0 {
		fmt.Fprintf(&text, "--- TIMING: %d more, with wider margins; --timing lists all\n", hidden)
	}
	return text.String()
}

// timingText describes the margins of one test, with their stories.
func (t *Test) timingText() string {
	var text string
	for _, f := range t.Findings {
		if f.Class == core.Timing && !f.Fails() {
			text += f.text()
		}
	}
	return text
}
