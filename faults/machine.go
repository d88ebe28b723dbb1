package faults

import (
	"fmt"
	"strings"
	"time"
)

// Machine is the part of a plan that runs an ordinary test on a realistic machine:
//
//	machine realistic
//	machine realistic start=2026-02-28T23:59:59.95Z
//
// A plan without it gets the ideal machine, on which the plans of earlier releases were found.
type Machine struct {
	// Start is the time at which the test binary starts. Zero selects an unremarkable instant.
	Start time.Time `json:",omitzero"`
}

// The range of Machine.Start. The virtual clock cannot go back beyond the year 2000.
const firstYear, lastYear = 2001, 2099

// String formats the machine as a line of a plan. m may be nil.
func (m *Machine) String() string {
	switch {
	case m == nil:
		return ""
	case m.Start.IsZero():
		return "machine realistic\n"
	}
	return "machine realistic start=" + m.Start.UTC().Format(time.RFC3339Nano) + "\n"
}

func (m *Machine) parseLine(words []string) error {
	if len(words) < 2 || words[1] != "realistic" {
		return fmt.Errorf("%w: machine must be followed by realistic", ErrInvalid)
	}
	for _, word := range words[2:] {
		text, ok := strings.CutPrefix(word, "start=")
		if !ok {
			return fmt.Errorf("%w: machine field %q is unknown; the only field is start", ErrInvalid, word)
		}
		start, err := time.Parse(time.RFC3339Nano, text)
		if err != nil {
			return fmt.Errorf("%w: machine field %q must be a time such as 2026-02-28T23:59:59Z", ErrInvalid, word)
		}
		m.Start = start.UTC()
	}
	return m.validate()
}

func (m *Machine) validate() error {
	if m == nil || m.Start.IsZero() {
		return nil
	}
	if year := m.Start.Year(); year < firstYear || year > lastYear {
		return fmt.Errorf("%w: machine start: the year must be from %d to %d", ErrInvalid, firstYear, lastYear)
	}
	return nil
}
