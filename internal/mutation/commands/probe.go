package commands

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// A Probe watches one run of the unchanged engine, for the mutants that would change that run.
// Runs are deterministic, so no other run can kill a mutant, and most need not be tried.
type Probe struct {
	// Seen has the mutants of the run's commands. The value says whether what the mutant removes
	// was decisive: a condition has excluded a document, a write had one, an error has occurred.
	Seen map[Mutant]bool

	wanted func(Mutant) bool
	open   map[shape][]Mutant // wanted, and not yet decisive
	judged int                // commands
}

// maxJudged bounds the cost of a run that polls for hours, and is too long to try mutants on.
const maxJudged = 5000

// NewProbe returns a probe that judges the wanted mutants. Each costs a query for each of its
// commands.
func NewProbe(wanted func(Mutant) bool) *Probe {
	return &Probe{Seen: map[Mutant]bool{}, wanted: wanted, open: map[shape][]Mutant{}}
}

// Wrap returns the store of a process whose errors the probe sees.
func (p *Probe) Wrap(_ string, inner store.Store) store.Store { return probed{inner, p} }

// Query runs a query on the database, in the state in which a command finds it.
type Query = func(store.Command) (store.Reply, error)

// ofProtocol reports whether a step belongs to the delivery of events. That leaves out the start of
// an engine, its reports, and what only an operator sends.
func ofProtocol(point store.Point) bool {
	switch point {
	case protocol.BacklogCount, protocol.HealthCheck, protocol.HistoryFind, protocol.PulseDate:
		return false
	case protocol.RetryKeep, protocol.RetryAttempt:
		return true
	}
	return !protocol.IsOperatorStep(point) && !strings.HasPrefix(string(point), "startup.")
}

// Arriving judges the mutants of a command that the database is about to run.
func (p *Probe) Arriving(c *store.Command, query Query) {
	if !ofProtocol(c.Point) || p.judged == maxJudged {
		return
	}
	p.judged++
	shape := shapeOf(c)
	open, known := p.open[shape]
	if !known {
		open = slices.DeleteFunc(Of(*c), func(m Mutant) bool { return !p.wanted(m) })
	}
	if len(open) > 0 {
		selected := selectionOf(*c, query)
		for _, m := range open {
			p.Seen[m] = p.Seen[m] || m.isDecisive(c, selected, query)
		}
	}
	p.open[shape] = slices.DeleteFunc(open, func(m Mutant) bool { return p.Seen[m] })
}

// isDecisive reports whether the mutant would change a command that selects those documents.
func (m Mutant) isDecisive(c *store.Command, selected [][]bson.D, query Query) bool {
	if m.Kind == SkipsWrite {
		return c.Kind == store.Insert || isUpsert(c) || len(slices.Concat(selected...)) > 0
	}
	if m.setsField && hasEmptyPart(selected) {
		return true
	}
	if m.Kind == ChangesOption && optionNamed(m.Condition).decides != nil {
		return optionNamed(m.Condition).decides(selected)
	}
	return !reflect.DeepEqual(selected, selectionOf(m.changed(*c), query))
}

func isUpsert(c *store.Command) bool {
	return c.Upsert || len(c.Statements) > 0 && c.Statements[0].Upsert
}

// codeMissingIndex answers a hint for an index that a fault has dropped.
const codeMissingIndex = 2

// selectionOf returns the documents that each part of a command would read or change.
func selectionOf(c store.Command, query Query) (selected [][]bson.D) {
	parts := c.Parts()
	if len(parts) == 0 {
		parts = []store.Command{c}
	}
	for _, part := range parts {
		read := part
		if part.Kind.Writes() {
			read = store.Command{Kind: store.Find, Collection: c.Collection, Filter: part.Filter, Sort: c.Sort, Hint: c.Hint}
			if !part.Multi {
				read.Limit = 1
			}
		}
		reply, err := query(read)
		if err != nil && !store.HasCode(err, codeMissingIndex) {
			// A mutant that the server refuses would be killed, and prove nothing.
			panic(fmt.Errorf("a mutant of %s is not a valid command: %w", c.Point, err))
		}
		selected = append(selected, reply.Documents)
	}
	return selected
}

type probed struct {
	store.Store
	probe *Probe
}

func (s probed) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := s.Store.Run(ctx, c)
	if err != nil && ofProtocol(c.Point) {
		if m, ok := losingError(c.Point); ok && s.probe.wanted(m) {
			s.probe.Seen[m] = true
		}
	}
	return reply, err
}
