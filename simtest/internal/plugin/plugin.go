// Package plugin lets a store run inside the worlds of package simtest, on their tasks and timers,
// without simtest importing it. MongoDB and the engine do so; the other stores attach to a relay.
package plugin

import (
	"context"
	"io"
	"net"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// Linked is the plugin of this program. Package simmongo sets it when it is initialized, since a
// world needs its plugin before the test's function adds the first process.
var Linked Plugin = none{}

// Plugin opens worlds, and reads the journals of those that have opened an engine.
type Plugin interface {
	Open(config world.Config, test Test) (World, error)
	// Dial returns nil and no error for an address that is not the plugin's.
	Dial(ctx context.Context, network, address string) (net.Conn, error)
	// Idleness says why no handler has succeeded in a run. It is empty if one has.
	Idleness(j *journal.Journal) string
	// Judge checks the engine's own invariants. In a run that was cut short, unfinished work is no
	// violation.
	Judge(outcome *finding.Outcome, isCutShort bool) []finding.Violation
	// Sentences returns the function that puts the engine's events into words.
	Sentences(j *journal.Journal) func(*journal.Event) string
	WritePage(out io.Writer, p *page.Page) error
}

// Test is what a plugin needs of the test that builds its world.
type Test struct {
	// Warn names a likely mistake in the test.
	Warn func(text string)
	// IsSeeded reports whether the stores already have their first data, from a preparation.
	IsSeeded func() bool
}

// World is the plugin's part of one run.
type World interface {
	Core() *world.World
	Close()
	// Go adds a process. main gets the plugin's part of each incarnation.
	Go(name string, main func(context.Context, Process) error)
	// Records lists the stored data.
	Records() ([]state.Record, error)
	// Save returns a function that copies the stored data into a later world.
	Save() (restore func(World) error)
	// HasUnusedURI reports whether a connection string was handed out, but never dialed.
	HasUnusedURI() bool
	// Mistakes describes the likely mistakes of the test that a run without faults has shown.
	Mistakes() []string
	// Collections names those that the test has read, and tells whether the run has used each.
	Collections() map[string]bool

	HasOpenEngine() bool
	// Delivered reports whether an engine is open, and every delivery that is owed has ended.
	Delivered() bool
	// OwesDelivery reports whether a group has yet to finish an event, even if no engine is open.
	OwesDelivery() bool
	// Subscriptions lists what Subscribe has returned for so far.
	Subscriptions() []Subscription
	// IsRetrying reports whether an open engine waits to try an event again.
	IsRetrying() bool
	// HasPendingRetry reports whether an operator has reopened a delivery that can go on.
	HasPendingRetry() bool
}

// Subscription is that of a consumer group to a topic.
type Subscription struct{ Group, Topic string }

// Process is the plugin's part of one incarnation of a process.
type Process interface {
	// Expand replaces the plugin's placeholder in an argument or a variable of a program.
	Expand(text string) string
}

// none is the plugin of a program that does not import simmongo.
type none struct{ core *world.World }

func (none) Open(config world.Config, _ Test) (World, error) {
	core, err := world.New(config)
	return none{core}, err
}

func (n none) Go(name string, main func(context.Context, Process) error) {
	n.core.Go(name, func(ctx context.Context, _ *world.Process) error { return main(ctx, n) })
}

func (none) Dial(context.Context, string, string) (net.Conn, error) { return nil, nil }
func (none) Idleness(*journal.Journal) string                       { return "" }
func (none) Judge(*finding.Outcome, bool) []finding.Violation       { return nil }
func (none) Sentences(*journal.Journal) func(*journal.Event) string { return nil }
func (none) WritePage(out io.Writer, p *page.Page) error            { return p.Write(out) }

func (n none) Core() *world.World             { return n.core }
func (none) Close()                           {}
func (none) Records() ([]state.Record, error) { return nil, nil }
func (none) Save() func(World) error          { return func(World) error { return nil } }
func (none) HasUnusedURI() bool               { return false }
func (none) HasOpenEngine() bool              { return false }
func (none) Delivered() bool                  { return false }
func (none) OwesDelivery() bool               { return false }
func (none) Subscriptions() []Subscription    { return nil }
func (none) Mistakes() []string               { return nil }
func (none) Collections() map[string]bool     { return nil }
func (none) IsRetrying() bool                 { return false }
func (none) HasPendingRetry() bool            { return false }
func (none) Expand(text string) string        { return text }
