package simtest

// Where faults can be injected into a run, and which have an effect there.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/runtime/simos"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// backend is the first part of the name of an injection point.
type backend string

const (
	ofMongo    backend = "driver"
	ofHTTP     backend = "http"
	ofNetwork  backend = "net"
	ofProcess  backend = "process"
	ofRedis    backend = "redis"
	ofPostgres backend = "postgres"
	ofEngine   backend = "" // the steps of its protocol
)

func backendOf(point string) backend {
	first, _, _ := strings.Cut(point, ".")
	if b := backend(first); slices.Contains([]backend{ofMongo, ofHTTP, ofNetwork, ofProcess, ofRedis, ofPostgres}, b) {
		return b
	}
	return ofEngine
}

// ofStore reports whether a sim.Relay serves the point.
func ofStore(point string) bool { return backendOf(point) == ofRedis || backendOf(point) == ofPostgres }

// visit is one arrival of a process at an injection point. An empty point stands for a notification
// of the process's change streams.
type visit struct {
	process, point string
	occurrence     int
}

// site is a visit with the command that was sent there, if any.
type site struct {
	visit
	command   string
	documents int64 // that it read or wrote
}

func (s site) of(b backend) bool                { return s.point != "" && backendOf(s.point) == b }
func (s site) commandContains(text string) bool { return strings.Contains(s.command, text) }

// commandSites lists the calls of a run, in order.
func commandSites(j *journal.Journal) (all []site) {
	counts, latest := map[visit]int{}, map[int]int{} // latest: the site of each task
	for i := range j.Events {
		event := &j.Events[i]
		if command, is := event.Data.(*journal.Command); is && command.Point != "" {
			at := visit{process: j.ProcessName(event.Process), point: command.Point}
			counts[at]++
			at.occurrence, latest[event.Task] = counts[at], len(all)
			all = append(all, site{visit: at, command: command.Name})
		} else if event.Kind == journal.Applied {
			if at, known := latest[event.Task]; known {
				all[at].documents = event.Data.(*journal.Reply).Documents
			}
		}
	}
	return all
}

// firstNotifications is how many of a process's notifications are sites.
const firstNotifications = 4

// allSites returns the command sites, the start of each process, and its first notifications.
func allSites(j *journal.Journal) []site {
	all := commandSites(j)
	for _, process := range j.Processes {
		all = append(all, site{visit: visit{process, sim.PointProcessStart, 1}})
		if slices.ContainsFunc(all, func(s site) bool { return s.process == process && s.command == "watch" }) {
			for n := range firstNotifications {
				all = append(all, site{visit: visit{process, "", n + 1}})
			}
		}
	}
	return all
}

// requirement is the condition under which a fault has an effect at a site.
type requirement struct {
	what string
	met  func(s site, engine bool) bool // engine: the world has one
}

var (
	needsCall    = requirement{"a call", func(s site, _ bool) bool { return !s.of(ofProcess) }}
	needsEngine  = requirement{"an engine", func(_ site, engine bool) bool { return engine }}
	needsCommand = requirement{"a MongoDB command", func(s site, _ bool) bool { return s.of(ofMongo) || s.of(ofEngine) }}
)

func needsPoint(prefixes ...string) requirement {
	return requirement{"the point " + strings.Join(prefixes, " or "), func(s site, _ bool) bool {
		return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s.point, prefix) })
	}}
}

// requirements lists the faults that do not have an effect everywhere.
var requirements = map[faults.Kind]requirement{
	faults.LoseCall: needsCall, faults.LoseReply: needsCall, faults.Refuse: needsCall,
	faults.Conflict: needsCommand, faults.VisibilityGap: needsCommand, faults.LateCommand: needsCommand,
	faults.Drift: needsEngine, faults.Unlock: needsEngine, faults.Delete: needsEngine, faults.DeleteSubscriptions: needsEngine,
	faults.RedisFailover:    {"a Redis command", func(s site, _ bool) bool { return s.of(ofRedis) }},
	faults.PostgresFailover: {"a PostgreSQL statement", func(s site, _ bool) bool { return s.of(ofPostgres) }},

	faults.TornFind:     {"a query of the engine", func(s site, _ bool) bool { return s.of(ofEngine) }},
	faults.PartialBatch: {"a batch of the engine", func(s site, _ bool) bool { return s.of(ofEngine) }},
	faults.TornUpsert:   {"an upsert", func(s site, _ bool) bool { return s.commandContains(" upsert") || s.of(ofEngine) }},
	faults.Stale:        {"a read from a secondary", func(s site, _ bool) bool { return s.commandContains(" readPreference ") }},
	faults.HalfOpen:     needsPoint(simos.PointSend),
	faults.SplitPacket:  needsPoint(simos.PointSend),
	faults.ShortBatches: needsPoint("driver.find", "driver.aggregate"),
	faults.TornWrite:    needsPoint("driver.insert", "driver.update", "driver.delete"),
	faults.PartialWrite: needsPoint("driver.update", "driver.delete"),
	faults.SetClock: {"the deterministic runtime: " + addMain,
		func(_ site, engine bool) bool { return engine || simos.Available() }},
}

func effective(kind faults.Kind, s site, engine bool) bool {
	n, limited := requirements[kind]
	return !limited || n.met(s, engine)
}

// ineffective lists the faults of a run that fired without effect, each with the reason.
func ineffective(j *journal.Journal) (all []string) {
	commands, engine := map[int]string{}, hasEngine(j) // by task
	for i := range j.Events {
		switch event := &j.Events[i]; data := event.Data.(type) {
		case *journal.Command:
			commands[event.Task] = data.Name
		case *journal.Fault:
			if !effective(data.Kind, site{visit: visit{point: data.Point}, command: commands[event.Task]}, engine) {
				all = append(all, fmt.Sprintf("%s; it needs %s", data.Fault, requirements[data.Kind].what))
			}
		}
	}
	return all
}

// injected lists the faults that fired in a run.
func injected(j *journal.Journal) (all []faults.Fault) {
	for i := range j.Events {
		switch data := j.Events[i].Data.(type) {
		case *journal.Fault:
			all = append(all, data.Fault)
		case *journal.Obstacle:
			all = append(all, data.Fault)
		}
	}
	return all
}
