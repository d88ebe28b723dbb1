package faults

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Machine is the part of a plan that runs an ordinary test on a realistic machine:
//
//	machine realistic
//	machine realistic start=2026-02-28T23:59:59.95Z
//	machine realistic work=650000
//
// A plan without it gets the ideal machine, on which the plans of earlier releases were found.
//
// On the realistic machine, t.Deadline is ten minutes after the start of the tests, and os.Exit(0)
// in a test panics, as under go test. rand.Seed, runtime.Stack and goroutine profiles concern only
// their own run. A goroutine that a switch holds back resumes once another has called
// runtime.Gosched 20 times without blocking.
type Machine struct {
	// Start is the time at which the test binary starts, in the years 2001 to 2099. Zero selects an
	// unremarkable instant.
	Start time.Time `json:",omitzero"`
	// Work is how many lock, channel and atomic operations of a run take their usual time during a
	// pause. A goroutine that is busy after those is taken to spin, and is slowed down.
	Work int `json:",omitzero"`
}

// The range of Machine.Start. The virtual clock cannot go back beyond the year 2000.
const firstYear, lastYear = 2001, 2099

// String formats the machine as a line of a plan. m may be nil.
func (m *Machine) String() string {
	if m == nil {
		return ""
	}
	line := "machine realistic"
	if !m.Start.IsZero() {
		line += " start=" + m.Start.UTC().Format(time.RFC3339Nano)
	}
	if m.Work != 0 {
		line += " work=" + strconv.Itoa(m.Work)
	}
	return line + "\n"
}

func (m *Machine) parseLine(words []string) error {
	if len(words) < 2 || words[1] != "realistic" {
		return fmt.Errorf("%w: machine must be followed by realistic", ErrInvalid)
	}
	for _, word := range words[2:] {
		if err := m.parseField(word); err != nil {
			return err
		}
	}
	return m.validate()
}

func (m *Machine) parseField(word string) error {
	switch key, text, _ := strings.Cut(word, "="); key {
	case "start":
		start, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			return fmt.Errorf("%w: machine field %.100q must be a time such as 2026-02-28T23:59:59Z", ErrInvalid, word)
		}
		m.Start = start.UTC()
	case "work":
		work, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("%w: machine field %.100q must be a number of operations", ErrInvalid, word)
		}
		m.Work = work
	default:
		return fmt.Errorf("%w: machine field %.100q is unknown; the fields are start and work", ErrInvalid, word)
	}
	return nil
}

func (m *Machine) validate() error {
	if m == nil {
		return nil
	}
	if m.Work < 0 {
		return fmt.Errorf("%w: machine work must not be negative", ErrInvalid)
	}
	if year := m.Start.Year(); !m.Start.IsZero() && (year < firstYear || year > lastYear) {
		return fmt.Errorf("%w: machine start: the year must be from %d to %d", ErrInvalid, firstYear, lastYear)
	}
	return nil
}
