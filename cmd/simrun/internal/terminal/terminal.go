// Package terminal adds colours, line wrapping and progress to output that goes to a terminal.
// Files and pipes get plain text.
package terminal

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/term"
)

// Columns returns the terminal's width, or 0 if out is not a terminal.
func Columns(out io.Writer) int {
	if p, ok := out.(*Painter); ok {
		return p.width
	}
	file, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return 0
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil || width < 40 {
		return 80
	}
	return width
}

// Painter colours and wraps the text written to a terminal.
type Painter struct {
	out    io.Writer
	width  int
	colour bool
	rest   []byte // an unterminated line
	begun  bool
	isJSON bool // JSON passes through unchanged
}

// Decorate wraps out in a Painter if it is a terminal.
func Decorate(out io.Writer) io.Writer {
	width := Columns(out)
	if width == 0 {
		return out
	}
	return &Painter{out: out, width: width, colour: os.Getenv("NO_COLOR") == ""}
}

// Write implements io.Writer. It buffers until a line is complete.
func (p *Painter) Write(text []byte) (int, error) {
	if !p.begun && len(text) > 0 {
		p.begun, p.isJSON = true, text[0] == '{' || text[0] == '['
	}
	if p.isJSON {
		return p.out.Write(text)
	}
	p.rest = append(p.rest, text...)
	end := bytes.LastIndexByte(p.rest, '\n') + 1
	if end == 0 {
		return len(text), nil
	}
	var b strings.Builder
	for line := range strings.Lines(string(p.rest[:end])) {
		for _, part := range fold(strings.TrimSuffix(line, "\n"), p.width) {
			if p.colour {
				part = paint(part)
			}
			b.WriteString(part + "\n")
		}
	}
	p.rest = slices.Clone(p.rest[end:])
	_, err := io.WriteString(p.out, b.String())
	return len(text), err
}

// Flush writes any unterminated line.
func (p *Painter) Flush() error {
	_, err := p.out.Write(p.rest)
	p.rest = nil
	return err
}

// colours map patterns to ECMA-48 SGR codes.
var colours = []struct {
	pattern *regexp.Regexp
	code    string
}{
	{regexp.MustCompile(`^ +\d+\.\d{3} s +\d+  `), "2"},
	{regexp.MustCompile(`✗.*|^ *(?:FAIL|FAILED|SURVIVED|violated)\b.*|^NOT REACHED.*`), "31"},
	{regexp.MustCompile(`● SIDE EFFECT`), "33"},
	{regexp.MustCompile(`^ +note\b`), "33"},
	{regexp.MustCompile(`^ +ok\b|^holds\b|\bKILL\b`), "32"},
	{regexp.MustCompile(`^(?:journal|reproduce|report|hash of all journals)\b`), "2"},
}

func paint(line string) string {
	for _, c := range colours {
		line = c.pattern.ReplaceAllStringFunc(line, func(found string) string { return "\x1b[" + c.code + "m" + found + "\x1b[0m" })
	}
	return line
}

// unwrappable matches lines that users copy and paste.
var unwrappable = regexp.MustCompile(`go run |simrun |^ *reproduce |^(?:journal|hash of all journals|report) `)

// gaps matches the space between columns.
var gaps = regexp.MustCompile(`\S {2,}\S`)

// fold wraps a long line, and indents the continuation to its last column.
func fold(line string, width int) (lines []string) {
	indent := len(line) - len(strings.TrimLeft(line, " "))
	for _, gap := range gaps.FindAllStringIndex(line, -1) {
		if at := utf8.RuneCountInString(line[:gap[1]]) - 1; at < width*2/3 {
			indent = at
		}
	}
	for utf8.RuneCountInString(line) > width && !unwrappable.MatchString(line) {
		runes := []rune(line)
		end := width
		for end > indent && runes[end] != ' ' {
			end--
		}
		if end <= indent {
			break // one word fills the line
		}
		lines = append(lines, strings.TrimRight(string(runes[:end]), " "))
		line = strings.Repeat(" ", indent) + strings.TrimLeft(string(runes[end:]), " ")
	}
	return append(lines, line)
}

// progressDelay is how long an operation runs before its progress is shown.
const progressDelay = 2 * time.Second

// Progress shows a status line on a terminal during a slow operation.
type Progress struct {
	out   io.Writer // nil if not a terminal
	width int
	total int

	mutex   sync.Mutex
	timer   *time.Timer
	text    string
	visible bool
}

func NewProgress(out io.Writer, total int) *Progress {
	p := &Progress{total: total, width: Columns(out)}
	if p.width > 0 {
		p.out, p.timer = out, time.AfterFunc(progressDelay, p.begin)
	}
	return p
}

func (p *Progress) begin() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.out != nil {
		p.visible = true
		p.draw()
	}
}

func (p *Progress) draw() {
	text := []rune(p.text)
	fmt.Fprintf(p.out, "\r%s\x1b[K", string(text[:min(len(text), p.width-1)]))
}

func (p *Progress) Show(done, failed int) {
	p.Say(fmt.Sprintf("%3d %%  %d of %d runs, %d failed", done*100/p.total, done, p.total, failed))
}

// Say replaces the status line.
func (p *Progress) Say(what string) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	percent, _, _ := strings.Cut(what, "%")
	before, _, _ := strings.Cut(p.text, "%")
	p.text = what
	if p.visible && percent != before { // redrawing is slow
		p.draw()
	}
}

// Clear erases the status line and ignores later updates.
func (p *Progress) Clear() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.timer != nil {
		p.timer.Stop()
	}
	if p.visible {
		fmt.Fprint(p.out, "\r\x1b[K")
	}
	p.visible, p.out = false, nil
}
