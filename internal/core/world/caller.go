package world

import (
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Caller is the user goroutine behind a command.
type Caller struct {
	Stack []uintptr
	// Goroutine tells it from the others of its run. It differs between runs.
	Goroutine uint64
}

var (
	ownNumber = regexp.MustCompile(`^goroutine (\d+)`)
	// Up to version 8, go-redis starts a goroutine for each command, and waits for it.
	parentNumber = regexp.MustCompile(`^created by \S+/redis\S+\.withConn in goroutine (\d+)`)
)

// caller runs on that goroutine, and collects only what the hooks need.
func (h *Hooks) caller() (c Caller) {
	if h.Issuing != nil || h.Calling != nil {
		c.Stack = simos.Callers(2)
	}
	if h.Calling == nil {
		return c
	}
	dump := string(debug.Stack())
	number := parentNumber.FindStringSubmatch(dump[max(0, strings.LastIndex(dump, "created by ")):])
	if p := simos.Current(); number != nil && p != nil {
		c.Stack = p.WaitingFor(c.Stack)
	} else {
		number = ownNumber.FindStringSubmatch(dump)
	}
	c.Goroutine, _ = strconv.ParseUint(number[1], 10, 64) // it has only digits
	return c
}
