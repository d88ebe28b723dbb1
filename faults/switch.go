package faults

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Interleaving is the part of a plan that says where goroutines switch. Each goroutine runs until
// it blocks, and then the one that has waited longest runs, except at the switches:
//
//	goroutines listed
//	switch at=pool.go:188 goroutine=3fa9c1e2 occurrence=2
//
// With "goroutines random variant=7", that variant and the seed add random switches. A failure that
// needs over five switches keeps its seed, and does not list them. A kept plan names a switch by
// its file alone if the failure still replays that way.
type Interleaving struct {
	Variant  int // 0 adds none
	Switches []Switch
}

// Switch holds one goroutine back at a lock, channel or atomic operation, a go statement or a
// sleep, while the other goroutines run.
type Switch struct {
	// Occurrence counts the visits of one Goroutine to the Line, from 1. Without a Goroutine and a
	// Line it counts the visits of a whole Process to the File, which outlives most edits.
	File       string // without its folder; a library's may have its import path, as in net/http/server.go
	Line       int
	Goroutine  uint32 // a hash of its ancestors
	Process    string
	Occurrence int

	// After lets the operation happen, and holds the goroutine back when it wakes from it. At a go
	// statement it holds back the new goroutine.
	After bool
	// Rank orders the goroutines that are held back at once: a higher one resumes later. 0 means 1.
	Rank int
	// Span makes the switch a pause, in which that much time passes. With After it begins when the
	// goroutine wakes or starts. With UntilTimer it ends when the next timer of the process fires,
	// if that is sooner.
	Span       time.Duration
	UntilTimer bool
}

// At returns the file, and the line if there is one.
func (s Switch) At() string {
	if s.Line == 0 {
		return s.File
	}
	return s.File + ":" + strconv.Itoa(s.Line)
}

// String formats the switch as in a plan, without the leading word "switch".
func (s Switch) String() string {
	text := "at=" + textfile.Quote(s.At())
	if s.Line == 0 {
		text += " process=" + textfile.Quote(s.Process)
	} else {
		text += fmt.Sprintf(" goroutine=%08x", s.Goroutine)
	}
	if text += " occurrence=" + strconv.Itoa(s.Occurrence); s.After {
		text += " position=after"
	}
	if s.Rank > 1 {
		text += " rank=" + strconv.Itoa(s.Rank)
	}
	if s.Span != 0 {
		text += " span=" + s.Span.String()
	}
	if s.UntilTimer {
		text += " until=timer"
	}
	return text
}

// String formats the interleaving as lines of a plan. i may be nil.
func (i *Interleaving) String() string {
	var text strings.Builder
	switch {
	case i == nil:
		return ""
	case i.Variant != 0:
		fmt.Fprintf(&text, "goroutines random variant=%d\n", i.Variant)
	case len(i.Switches) == 0: // otherwise the switches say so
		text.WriteString("goroutines listed\n")
	}
	for _, s := range i.Switches {
		text.WriteString("switch " + s.String() + "\n")
	}
	return text.String()
}

func (i *Interleaving) parseLine(words []string) error {
	switch {
	case words[0] == "switch":
		s := Switch{Occurrence: 1}
		for _, word := range words[1:] {
			if err := s.parseField(word); err != nil {
				return fmt.Errorf("%w: switch field %.100q: %w", ErrInvalid, word, err)
			}
		}
		i.Switches = append(i.Switches, s)
		return s.validate()
	case len(words) == 2 && words[1] == "listed":
		return nil
	case len(words) > 1 && words[1] == "random":
		i.Variant = 1
		return parseIntFields("goroutines random", words[2:], map[string]*int{"variant": &i.Variant})
	}
	return fmt.Errorf("%w: goroutines must be followed by listed or random", ErrInvalid)
}

func (s *Switch) parseField(word string) (err error) {
	switch key, value, _ := strings.Cut(word, "="); {
	case key == "at":
		file, line, has := strings.Cut(value, ":")
		if s.File = file; has {
			s.Line, err = faultspec.Number(line)
		}
	case key == "goroutine":
		id, err := strconv.ParseUint(value, 16, 32)
		if s.Goroutine = uint32(id); err != nil {
			return fmt.Errorf("must be the eight hexadecimal digits that a failure has printed")
		}
	case key == "process":
		s.Process = value
	case key == "occurrence":
		s.Occurrence, err = faultspec.Number(value)
	case key == "rank":
		s.Rank, err = faultspec.Number(value)
	case key == "span":
		s.Span, err = time.ParseDuration(value)
	case key == "position" && (Position(value) == Before || Position(value) == After):
		s.After = Position(value) == After
	case key == "until" && value == "timer":
		s.UntilTimer = true
	default:
		return fmt.Errorf("the fields are at, goroutine, process, occurrence, position=after, rank, span and until=timer")
	}
	return err
}

func (s Switch) validate() error {
	problem := ""
	switch {
	case s.File == "" || s.Line < 0 || (s.Line == 0) == (s.Process == "") || (s.Line == 0) != (s.Goroutine == 0):
		problem = "it needs at=FILE:LINE and a goroutine, or at=FILE and a process"
	case s.Occurrence < 1 || s.Rank < 0 || s.Span < 0:
		problem = "occurrence, rank and span must be positive"
	case s.UntilTimer && (s.Span == 0 || s.After):
		problem = "until=timer needs a span and the position before"
	default:
		return nil
	}
	return fmt.Errorf("%w: switch %s: %s", ErrInvalid, s, problem)
}

func (i *Interleaving) validate() (err error) {
	if i != nil {
		for _, s := range i.Switches {
			err = cmp.Or(err, s.validate())
		}
	}
	return err
}
