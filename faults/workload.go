package faults

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Workload is the part of a plan that chooses a test's operations and settings. It is either
//
//	workload random
//
// which leaves them to the seed, or a list:
//
//	workload listed
//	setting pool-size=1
//	op put process=app goroutine=1 idle=2s context=cancelled key=0 size=4097
type Workload struct {
	Random   bool
	Settings []Value // each is an index of the setting's values
	Ops      []Op
}

// Op is one call of an operation.
type Op struct {
	Name, Process string
	// Goroutine is the one that makes the call, from 1. With 0 it is made once all faults are
	// healed.
	Goroutine int
	Idle      time.Duration // before the call
	// Context is "cancelled", "expired", "racing" (it is cancelled during the call), a timeout such
	// as "1ms", or empty for an ordinary one.
	Context string
	Values  []Value // what the operation draws
}

// Value is a number that a test has drawn.
type Value struct {
	Name   string
	Number int64
}

func (v Value) String() string { return fmt.Sprintf("%s=%d", v.Name, v.Number) }

// String formats the operation as in a plan, without the leading word "op".
func (o Op) String() string {
	text := fmt.Sprintf("%s process=%s goroutine=%d", o.Name, textfile.Quote(o.Process), o.Goroutine)
	if o.Idle != 0 {
		text += " idle=" + o.Idle.String()
	}
	if o.Context != "" {
		text += " context=" + o.Context
	}
	for _, v := range o.Values {
		text += " " + v.String()
	}
	return text
}

// String formats the workload as lines of a plan. w may be nil.
func (w *Workload) String() string {
	if w == nil {
		return ""
	} else if w.Random {
		return "workload random\n"
	}
	var b strings.Builder
	b.WriteString("workload listed\n")
	for _, v := range w.Settings {
		fmt.Fprintf(&b, "setting %s\n", v)
	}
	for _, op := range w.Ops {
		fmt.Fprintf(&b, "op %s\n", op)
	}
	return b.String()
}

func (w *Workload) validate() error {
	if w == nil {
		return nil
	} else if w.Random && len(w.Settings)+len(w.Ops) > 0 {
		return fmt.Errorf("%w: workload random must not list settings or operations", ErrInvalid)
	}
	for _, op := range w.Ops {
		_, err := time.ParseDuration(op.Context)
		switch {
		case op.Process == "", op.Goroutine < 0, op.Idle < 0:
			return fmt.Errorf("%w: op %s: it needs a process, and neither goroutine nor idle may be negative", ErrInvalid, op)
		case err != nil && !slices.Contains([]string{"", "cancelled", "expired", "racing"}, op.Context):
			return fmt.Errorf("%w: op %s: context must be cancelled, expired, racing or a duration", ErrInvalid, op)
		}
	}
	return nil
}

func (w *Workload) parseLine(words []string) error {
	switch {
	case words[0] == "workload" && len(words) == 2 && (words[1] == "random" || words[1] == "listed"):
		w.Random = words[1] == "random"
	case words[0] == "setting" && len(words) == 2:
		v, err := parseValue(words[1])
		w.Settings = append(w.Settings, v)
		return cmp.Or(err, w.validate())
	case words[0] == "op" && len(words) > 1:
		op, err := parseOp(words[1], words[2:])
		w.Ops = append(w.Ops, op)
		return cmp.Or(err, w.validate())
	default:
		return fmt.Errorf("%w: %.80q must be workload random, workload listed, setting NAME=NUMBER or op NAME FIELDS",
			ErrInvalid, strings.Join(words, " "))
	}
	return w.validate()
}

func parseOp(name string, fields []string) (op Op, err error) {
	op.Name, op.Goroutine = name, 1
	for _, field := range fields {
		switch key, text, _ := strings.Cut(field, "="); key {
		case "process":
			op.Process = text
		case "context":
			op.Context = text
		case "idle":
			if op.Idle, err = time.ParseDuration(text); err != nil {
				return op, fmt.Errorf("%w: field %.80q must be a duration, such as 2s", ErrInvalid, field)
			}
		default:
			v, err := parseValue(field)
			if err != nil {
				return op, err
			} else if key == "goroutine" {
				op.Goroutine = int(v.Number)
			} else {
				op.Values = append(op.Values, v)
			}
		}
	}
	return op, nil
}

func parseValue(field string) (Value, error) {
	name, text, _ := strings.Cut(field, "=")
	number, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return Value{}, fmt.Errorf("%w: field %.80q must have the form NAME=NUMBER", ErrInvalid, field)
	}
	return Value{name, number}, nil
}
