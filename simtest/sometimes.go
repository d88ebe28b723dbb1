package simtest

import (
	"strings"
	"sync/atomic"
)

// Occurrence is something that must happen in at least one run. [World.Sometimes] creates it.
type Occurrence struct{ happened atomic.Bool }

// Sometimes requires that some run of the search calls [Occurrence.Happened]. Use it for what the
// test is meant to reach, such as a retry or a takeover, so that it cannot pass vacuously. If no
// run does, the error of the search wraps [ErrNothingHappens].
//
// A single plan need not reach it. Nor need one shard, which then counts as searched in part.
// Sometimes panics if name is blank.
func (w *World) Sometimes(name string) *Occurrence {
	if strings.TrimSpace(name) == "" {
		panic("simtest: World.Sometimes: name must not be empty")
	}
	o := &Occurrence{}
	w.otherInvariants++
	w.requiredReports = append(w.requiredReports, requiredReport{invariant: name, reported: o.happened.Load})
	return o
}

// Happened reports the occurrence. A process, a server or a check may call it. It changes nothing
// in the run, so kept plans replay as before.
func (o *Occurrence) Happened() { o.happened.Store(true) }
