package world

import "github.com/fencepost-sim/fencepost/internal/core/world/simos"

// Plugin is a backend that runs inside the world, on its tasks and timers. It takes calls through a
// [Peer], and defines its own faults.
type Plugin interface {
	RunStarted()
	RunEnded()
	ProcessStarted(*Process)
	// CloseProcess shuts down what the process has opened. It runs in a task of the process.
	CloseProcess(*Process)
	ProcessDied(*Process)
	// TurnEnded follows each step of a task.
	TurnEnded()
	// LinksCut follows a fault that stops the traffic between some hosts.
	LinksCut(isCut func(from, to string) bool)
	// Writes counts the changes of the backend's data.
	Writes() int
}

// Plugin returns Config.Plugin.
func (w *World) Plugin() Plugin { return w.config.Plugin }

type noPlugin struct{}

func (noPlugin) RunStarted()                         {}
func (noPlugin) RunEnded()                           {}
func (noPlugin) ProcessStarted(*Process)             {}
func (noPlugin) CloseProcess(*Process)               {}
func (noPlugin) ProcessDied(*Process)                {}
func (noPlugin) TurnEnded()                          {}
func (noPlugin) LinksCut(func(from, to string) bool) {}
func (noPlugin) Writes() int                         { return 0 }

// Handle is embedded in a public type that wraps a world. [Of] can then unwrap it, and no method of
// the world becomes public API.
type Handle struct{ wrapped *World }

func (h Handle) unwrap() *World { return h.wrapped }

// Handle returns the handle of the world.
func (w *World) Handle() Handle { return Handle{w} }

// Of returns the world of a type that embeds a Handle.
func Of(wrapper interface{ unwrap() *World }) *World { return wrapper.unwrap() }

// Kernel is nil without the deterministic runtime.
func (w *World) Kernel() *simos.Kernel { return w.config.Kernel }
