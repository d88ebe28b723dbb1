package faults

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Parse parses the text form of a plan, with one entry per line:
//
//	schedule seeded
//	fault lose-reply process=worker point=driver.update occurrence=2
//	choose step=12 take=1
//
// Errors wrap [ErrInvalid] and name the line. docs/faults.md has the full grammar.
func Parse(text string) (Plan, error) {
	var plan Plan
	for number, line := range textfile.Lines(text) {
		if err := plan.parseLine(line); err != nil {
			return Plan{}, fmt.Errorf("line %d: %w", number, err)
		}
	}
	return plan, nil
}

func (p *Plan) parseLine(line string) error {
	words, err := textfile.Words(line)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	switch _, isKind := Lookup(Kind(words[0]).Canonical()); {
	case words[0] == "schedule" && len(words) > 1:
		p.Schedule = Schedule(words[1])
		err := parseIntFields("schedule", words[2:], map[string]*int{"depth": &p.Depth, "steps": &p.Steps})
		return cmp.Or(err, Plan{Schedule: p.Schedule, Depth: p.Depth, Steps: p.Steps}.Validate())
	case words[0] == "fault" || isKind:
		return p.parseFault(words)
	case words[0] == "workload", words[0] == "setting", words[0] == "op":
		p.Workload = cmp.Or(p.Workload, &Workload{})
		return p.Workload.parseLine(words)
	case words[0] == "goroutines", words[0] == "switch":
		p.Goroutines = cmp.Or(p.Goroutines, &Interleaving{})
		return p.Goroutines.parseLine(words)
	case words[0] == "machine":
		p.Machine = &Machine{}
		return p.Machine.parseLine(words)
	case words[0] == "scene":
		return p.parseScene(words)
	case words[0] == "rules":
		return nil // older files have this line, which no longer has an effect
	case words[0] == "choose":
		var choice Choice
		err := parseIntFields("choice", words[1:], map[string]*int{"step": &choice.Step, "take": &choice.Take})
		p.Choices = append(p.Choices, choice)
		return cmp.Or(err, Plan{Choices: []Choice{choice}}.Validate())
	}
	return fmt.Errorf("%w: %.80q must begin with schedule, fault, choose, workload, setting or op, or with goroutines, switch, machine, scene or rules", ErrInvalid, line)
}

func (p *Plan) parseFault(words []string) error {
	fault, err := ParseFault(words)
	if err == nil && fault.Scene != "" {
		err = p.setScene(fault.Scene)
		fault.Scene = ""
	}
	p.Faults = append(p.Faults, fault)
	return err
}

func (p *Plan) parseScene(words []string) error {
	if len(words) != 2 || words[1] == "" {
		return fmt.Errorf("%w: scene takes one name, such as backlog", ErrInvalid)
	}
	return p.setScene(words[1])
}

func (p *Plan) setScene(name string) error {
	if p.Scene != "" && p.Scene != name {
		return fmt.Errorf("%w: a plan has one scene, and this one has %.100q already", ErrInvalid, p.Scene)
	}
	p.Scene = name
	return nil
}

// ParseFault reads the words of a fault: its kind, and unquoted fields like process=worker-1.
// The defaults are any process, the first occurrence, and the kind's first position.
func ParseFault(words []string) (Fault, error) {
	spec, err := faultspec.Parse(words, "process", "point", "position", "occurrence", "span", "count", "peers", "scene")
	if err != nil {
		return Fault{}, fmt.Errorf("%w: fault %w", ErrInvalid, err)
	}
	if spec.Point == faultspec.CommandPrefix+"any" {
		return Fault{}, fmt.Errorf("%w: command=any is only for simrun serve; name a command", ErrInvalid)
	}
	fault := Fault{
		Kind: Kind(spec.Kind).Canonical(), Process: spec.Process, Point: spec.Point,
		Position: Position(spec.Position), Occurrence: spec.Occurrence, Span: spec.Span, Count: spec.Count, Peers: spec.Peers,
		Scene: spec.Scene,
	}
	entry, _ := Lookup(fault.Kind)
	if !spec.Has("process") {
		fault.Process = AnyProcess
	}
	if !spec.Has("position") && len(entry.Positions) > 0 {
		fault.Position = entry.Positions[0]
	}
	if !spec.Has("count") && entry.Stream {
		fault.Count = 1
	}
	if spec.Has("count") && spec.Count == 0 && !slices.Contains(countSelects, fault.Kind) && !entry.Stream {
		return fault, fmt.Errorf("%w: %s: count 0 would mean the default; give a positive count, or none", ErrInvalid, fault.Kind)
	}
	return fault, fault.Validate()
}

// countSelects has the kinds whose count selects one of several outcomes, of which 0 is the first.
var countSelects = []Kind{PowerLoss, Prioritize, FlipBit, TruncateFile}

// parseIntFields parses words like step=3 into the named fields.
func parseIntFields(what string, words []string, fields map[string]*int) (err error) {
	for _, word := range words {
		key, value, _ := strings.Cut(word, "=")
		field := fields[key]
		if field == nil {
			known := strings.Join(slices.Sorted(maps.Keys(fields)), ", ")
			return fmt.Errorf("%w: %s field %.100q is unknown; the fields are %s", ErrInvalid, what, word, known)
		}
		if *field, err = faultspec.Number(value); err != nil {
			return fmt.Errorf("%w: %s field %.100q: %w", ErrInvalid, what, word, err)
		}
	}
	return nil
}
