package wire

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Planned faults are configured before any client connects, so they work with clients in any
// language. Fail points, by contrast, are set by a client.

// FaultKind is the name or alias of a fault in [faults.Catalogue] that the server can inject.
type FaultKind string

const (
	// LoseRequest ends the connection before the command is run.
	LoseRequest = FaultKind(faults.LoseRequest)
	// LoseReply runs the command and ends the connection without a reply.
	LoseReply = FaultKind(faults.LoseReply)
	// Refuse returns an error instead of running the command.
	Refuse FaultKind = "refuse"
	// StepDown demotes the primary, before a command or at a given time.
	StepDown FaultKind = "stepdown"
	// DropNotifications drops change stream events.
	DropNotifications = FaultKind(faults.Drop)
)

var faultKinds = []FaultKind{LoseRequest, LoseReply, Refuse, StepDown, DropNotifications}

// Fault is one line of a plan. It fires by occurrence, or by time if For (or, for StepDown, After)
// is set.
type Fault struct {
	Kind FaultKind
	// Command is the wire protocol name of the commands to match. It is empty for DropNotifications
	// and for a timed StepDown.
	Command string
	// Collection restricts the fault to one collection; empty means any.
	Collection string
	// Occurrence is the first matching command (or notification) to affect, from 1. Count is how
	// many consecutive ones are affected, or All.
	Occurrence, Count int
	// After is the start time, relative to the server's start, and For is the duration. For a
	// StepDown, For is how long a single-member set has no primary.
	After, For time.Duration
	// Code is the error code of Refuse. ParseFaults defaults it to 13 (Unauthorized), which no
	// driver retries.
	Code int32
}

// defaultCode is the default error code of Refuse.
const defaultCode = codeUnauthorized

const (
	// AnyCommand, as Fault.Command, matches all commands except drivers' monitoring and cleanup.
	AnyCommand = "any"
	// All, as Fault.Count, affects every match from Occurrence on.
	All = -1
)

// ErrFault is wrapped by errors about an invalid fault.
var ErrFault = errors.New("wire: invalid fault")

// ParseFaults reads a plan, one fault a line; docs/faults.md has the grammar. Errors name the line,
// the field, its value and what is allowed.
func ParseFaults(text string) (plan []Fault, err error) {
	for number, line := range textfile.Lines(text) {
		fault, err := parseFault(line)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w: %w", number, ErrFault, err)
		}
		plan = append(plan, fault)
	}
	return plan, nil
}

func parseFault(line string) (Fault, error) {
	words, err := textfile.Words(line)
	if err != nil {
		return Fault{}, err
	}
	spec, err := faultspec.Parse(words,
		"command", "collection", "occurrence", "count", "after", "for", "code", "process", "position")
	if err != nil {
		return Fault{}, err
	}
	f := Fault{
		Kind: FaultKind(spec.Kind), Command: strings.TrimPrefix(spec.Point, faultspec.CommandPrefix),
		Collection: spec.Collection, Occurrence: spec.Occurrence, Count: spec.Count,
		After: spec.After, For: spec.Span, Code: spec.Code,
	}
	for _, kind := range faultKinds {
		if faults.Kind(kind).Canonical() == faults.Kind(spec.Kind) {
			f.Kind = kind
		}
	}
	if !spec.Has("count") {
		f.Count = 1
	} else if f.Count < 1 && !slices.Contains(words, "count=all") {
		return f, fmt.Errorf(`field "count=%d": must be a positive number, or all`, f.Count)
	}
	if f.Kind == Refuse && !spec.Has("code") {
		f.Code = defaultCode
	}
	if f.Kind == StepDown && !spec.Has("for") {
		f.For = 5 * time.Second
	}
	return f, f.validate(&spec)
}

// String returns the fault as a line of a plan.
func (f Fault) String() string {
	line := string(f.Kind)
	add := func(key string, value any, given bool) {
		if given {
			line += fmt.Sprintf(" %s=%v", key, value)
		}
	}
	add("command", f.Command, f.Command != "")
	add("collection", textfile.Quote(f.Collection), f.Collection != "")
	add("occurrence", f.Occurrence, f.Occurrence > 1)
	add("count", f.Count, f.Count > 1)
	add("count", "all", f.Count == All)
	add("after", f.After, f.After > 0 || f.Kind == StepDown && f.Command == "")
	add("for", f.For, f.For > 0)
	add("code", f.Code, f.Code > 0)
	return line
}

// validate checks the specified fields; the others have their defaults.
func (f *Fault) validate(spec *faultspec.Spec) error {
	has := spec.Has
	entry, _ := faults.Lookup(faults.Kind(f.Kind).Canonical())
	problem := ""
	_, known := commands[f.Command]
	switch timed := has("after") || has("for"); {
	case !slices.Contains(faultKinds, f.Kind):
		problem = fmt.Sprintf("the kind must be one of %v", faultKinds)
	case has("process") && spec.Process != faults.AnyProcess:
		problem = "the server cannot tell processes apart, so process must be any"
	case has("position") && slices.Index(entry.Positions, faults.Position(spec.Position)) != 0:
		problem = fmt.Sprintf("the server cannot inject it at position %q; leave that out", spec.Position)
	case f.Kind == DropNotifications && (has("command") || timed):
		problem = "command, after and for do not go with it; it takes collection, occurrence and count"
	case f.Kind == StepDown && has("after") == has("command"):
		problem = "it needs either command or after"
	case f.Kind != DropNotifications && f.Kind != StepDown && f.Command == "", f.Command != "" && f.Command != AnyCommand && !known:
		problem = fmt.Sprintf("command %q must be any, or a command such as insert%s", f.Command, faultspec.Suggest(f.Command))
	case timed && (has("occurrence") || has("count")) && f.Kind != StepDown:
		problem = "occurrence and count do not go with after and for"
	case timed && f.Kind != StepDown && f.For <= 0, f.For < 0:
		problem = fmt.Sprintf("for %v must be positive", f.For)
	case f.After < 0:
		problem = fmt.Sprintf("after %v must not be negative", f.After)
	case f.Occurrence < 1:
		problem = fmt.Sprintf("occurrence %d must be positive", f.Occurrence)
	case has("code") && (f.Kind != Refuse || f.Code < 1):
		problem = fmt.Sprintf("code %d must be positive, and only refuse takes one", f.Code)
	}
	if problem != "" {
		return fmt.Errorf("%s: %s", f.Kind, problem)
	}
	return nil
}

type plannedFault = faultspec.Planned[Fault]

// Unstruck returns the planned faults that have not fired yet, in plan order.
func (s *Server) Unstruck() []Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.faults.Pending()
}

// markFired records and reports that the fault fired. The caller holds the lock.
func (s *Server) markFired(f *plannedFault, command string) {
	f.Done = true
	s.onFault(f.Fault, command)
}

// scheduleFaults installs the faults and starts timers for timed step-downs. The caller holds the
// lock.
func (s *Server) scheduleFaults(faults []Fault) {
	s.startedAt = s.now()
	for _, f := range faults {
		occurrence, count := f.Occurrence, f.Count
		if f.timed() {
			occurrence, count = 1, All
		}
		planned := s.faults.Add(f, occurrence, count)
		if f.Kind == StepDown && f.Command == "" {
			s.afterFunc(f.After, func() { s.injectStepDown(planned, "") })
		}
	}
}

// injectStepDown makes the primary step down, if there is one. The caller holds the lock.
func (s *Server) injectStepDown(f *plannedFault, command string) {
	set := s.nodes[0].model.Set()
	if set == nil || set.Primary() == nil {
		return
	}
	s.markFired(f, command)
	s.stepDown(set.Primary().Member(), f.Fault.For)
}

// timed reports whether the fault fires during a span of time, instead of by occurrence.
func (f *Fault) timed() bool { return f.For > 0 && f.Kind != StepDown }

// applies reports whether the fault covers the collection at this time since the server's start.
func (f *Fault) applies(collection string, elapsed time.Duration) bool {
	return (f.Collection == "" || f.Collection == collection) && (!f.timed() || elapsed >= f.After && elapsed < f.After+f.For)
}

// housekeepingCommands are sent by drivers for monitoring and cleanup.
var housekeepingCommands = []string{"hello", "isMaster", "ismaster", "ping", "endSessions", "killCursors", "buildInfo", "buildinfo"}

// dueFault returns the fault to inject into the command, or nil. It performs due step-downs itself.
func (r *request) dueFault() (due *Fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	collection, _ := r.value(r.name).(string)
	if r.name == "getMore" {
		collection, _ = r.value("collection").(string)
	}
	matches := func(f *Fault) bool {
		named := f.Command == r.name || f.Command == AnyCommand && !slices.Contains(housekeepingCommands, r.name)
		return f.Kind != DropNotifications && named && f.applies(collection, r.now().Sub(r.startedAt))
	}
	for _, f := range r.faults.Due(matches) {
		if f.Fault.Kind == StepDown {
			r.injectStepDown(f, r.name)
		} else if due == nil {
			r.markFired(f, r.name)
			due = &f.Fault
		}
	}
	return due
}

// inject applies the fault to the command.
func (r *request) inject(f Fault) (bson.D, error) {
	switch f.Kind {
	case LoseReply:
		reply, err := r.run()
		r.complete(reply, err, nil) // waits for the write concern
		return nil, ErrHangUp
	case Refuse:
		r.exhaust = false
		return r.complete(nil, refuse(f.Code, "%s is refused by a planned fault", r.name), nil), nil
	}
	return nil, ErrHangUp
}

// lossyStream applies DropNotifications faults to a change stream.
type lossyStream struct {
	Events
	server *Server
}

func (t *lossyStream) NextEvent() (bson.D, error) {
	for {
		event, err := t.Events.NextEvent()
		if event == nil || err != nil || !t.server.dropsEvent(event) {
			return event, err
		}
	}
}

// dropsEvent reports whether a fault drops the event. The caller holds the lock.
func (s *Server) dropsEvent(event bson.D) bool {
	namespace, _ := find(event, "ns")
	d, _ := namespace.(bson.D)
	coll, _ := find(d, "coll")
	collection, _ := coll.(string)
	due := s.faults.Due(func(f *Fault) bool { return f.Kind == DropNotifications && f.applies(collection, 0) })
	if len(due) > 0 {
		s.markFired(due[0], "")
	}
	return len(due) > 0
}
