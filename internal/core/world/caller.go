package world

import (
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Caller is the user goroutine behind a command.
type Caller struct {
	Stack []uintptr
	// Goroutine tells it from the others of its run. It differs between runs.
	Goroutine uint64
}

// caller runs on that goroutine, and collects only what the hooks need.
func (h *Hooks) caller() (c Caller) {
	if h.Issuing != nil || h.Calling != nil {
		c.Stack = simos.Callers(2)
	}
	if h.Calling != nil {
		c.Goroutine, c.Stack = simos.Issuer(c.Stack)
	}
	return c
}

// issuing takes the index that the command will have in the journal.
func (h *Hooks) issuing(event int, by Caller) {
	if h.Issuing != nil {
		h.Issuing(event, by.Stack)
	}
	if h.Calling != nil {
		h.Calling(event, by)
	}
}

// callingFile leaves out the goroutine, which would cost too much for so many operations.
func (h *Hooks) callingFile(event int) {
	if h.Calling != nil {
		h.Calling(event, Caller{Stack: simos.Callers(1)})
	}
}
