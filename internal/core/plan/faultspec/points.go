package faultspec

import (
	"slices"
	"strings"
	"time"
)

// Backend is what serves an injection point: the part of the point's name before the first dot.
type Backend string

// The backends. AddStore adds further ones.
const (
	Mongo   Backend = "driver"
	HTTP    Backend = "http"
	Network Backend = "net"
	Process Backend = "process"
	Files   Backend = "file"
	Time    Backend = "time"
	Sync    Backend = "sync"
	Engine  Backend = "" // any other name is a step of the engine's protocol
)

var (
	local  = []Backend{Files, Process, Time, Sync}
	remote = []Backend{Mongo, HTTP, Network}
)

// Remote lists the backends that user code reaches on another machine.
func Remote() []Backend { return remote }

// ProcessStart is the injection point before a process's main function.
const ProcessStart = "process.start"

// ProcessExit is the injection point after a process has succeeded. Only a power loss fires there.
const ProcessExit = "process.exit"

// The injection points around a callback of the user's. They send nothing, so they have no reply.
const HandlerStart, HandlerEnd = "handler.start", "handler.end"

// The prefixes of the injection points at which a process makes no call.
const (
	PointTime    = "time."        // the virtual time since the start of the run follows
	PointSync    = "sync."        // the file of a lock, channel or atomic operation follows
	PointReceive = "net.receive." // the sender follows
)

// TimePoint returns the injection point at a virtual time.
func TimePoint(at time.Duration) string { return PointTime + at.String() }

// TimeOf returns the virtual time of a point, if it is a valid TimePoint.
func TimeOf(point string) (at time.Duration, valid bool) {
	text, timed := strings.CutPrefix(point, PointTime)
	if !timed {
		return 0, false
	}
	at, err := time.ParseDuration(text)
	return at, err == nil && at >= 0
}

// Passive reports whether a process reaches the point without doing anything.
func Passive(point string) bool {
	return strings.HasPrefix(point, PointTime) || strings.HasPrefix(point, PointReceive)
}

// IsCall reports whether the point is a call of the user's code to another machine.
func IsCall(point string) bool {
	return slices.Contains(remote, BackendOf(point)) && !Passive(point)
}

// BackendOf returns the backend of an injection point.
func BackendOf(point string) Backend {
	prefix, _, _ := strings.Cut(point, ".")
	if b := Backend(prefix); slices.Contains(remote, b) || slices.Contains(local, b) {
		return b
	}
	return Engine
}

// Relayed reports whether a store serves the point, through a sim.Relay unless it is embedded.
func Relayed(point string) bool { return BackendOf(point).Store().Name != "" }
