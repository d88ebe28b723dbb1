// Package processtest provides a process without tasks, for unit tests of the engine's parts.
package processtest

import (
	"context"
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// Host is a host on which time stands still at Time, and nothing runs concurrently.
type Host struct {
	host.Host
	Time time.Duration
}

func (h Host) Monotonic() time.Duration { return h.Time }
func (Host) Now() time.Time             { return time.Time{} }
func (Host) NewID() string              { return "id" }
func (Host) GiveWay(run func())         { run() }
func (Host) NewSignal() host.Signal     { return signal{} }

type signal struct{ host.Signal }

func (signal) Broadcast() {}

// Store replies to commands with a function.
type Store func(store.Command) (store.Reply, error)

func (s Store) Run(_ context.Context, command store.Command) (store.Reply, error) { return s(command) }
func (Store) Watch(context.Context, store.Watch) (store.Stream, error) {
	return nil, errors.ErrUnsupported
}

// Unreachable is a Store whose outcomes are all unknown.
func Unreachable(store.Command) (store.Reply, error) { return store.Reply{}, store.ErrUnknownOutcome }

// New returns a process. By default its store is empty, and it ignores errors.
func New(config process.Config) *process.Process {
	if config.Store == nil {
		config.Store = Store(func(store.Command) (store.Reply, error) { return store.Reply{}, nil })
	}
	if config.Host == nil {
		config.Host = Host{}
	}
	config.OnError = func(error) {}
	config.Telemetry, _ = telemetry.New("", nil, nil)
	return process.New(config)
}
