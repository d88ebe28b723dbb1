package player

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Service is a worker of a queue on MongoDB, in any language. It runs until SIGTERM, and is
// restarted if it exits.
type Service struct {
	// Workers are shell commands. Several are assigned round-robin, like the versions in a rolling
	// upgrade.
	Workers []string
	// Replace starts all workers with the first command, and then upgrades them one by one to each
	// later command.
	Replace bool
	// Load is a shell command that publishes events, directly or through the workers, until
	// SIGTERM. Without it, Events are published repeatedly.
	Load   string
	Events []Event
	// Publisher is a shell command that publishes the events of one trial and exits, in place of
	// Events. See EventsVariable.
	Publisher string
	// Routes says how its outside calls arrive, and who answers them.
	Routes provider.Routes
	// Queue has patterns for the collections of a foreign queue that cannot be learned.
	Queue []string
	// Ignored has the collections and fields that are not compared. It may be nil.
	Ignored *outcome.Ignored
	// URIVariable is the environment variable in which the programs expect the connection string.
	// Default: FENCEPOST_MONGODB_URI.
	URIVariable string
	// Concurrency is how many handlers of a topic a worker may run at once. Zero means unknown.
	Concurrency int
	// Unguarded accepts that its direct connections may reach real servers.
	Unguarded bool
}

// EventsVariable is the environment variable that tells a Publisher how many events to publish to
// each topic.
const EventsVariable = "FENCEPOST_EVENTS"

// Event is an event to publish, with its data as Extended JSON.
type Event struct{ Topic, Data string }

// Judged lists the invariants that can be checked for a program that does not report its handlers.
var Judged = []string{"I1", "I2", "I3", "I4", "I6", "I15"}

// JudgedWithHandlers lists them for a program whose handlers call the address in HandlerVariable.
// The others need the program's options, or describe only the engine of this module.
var JudgedWithHandlers = []string{"I1", "I2", "I3", "I4", "I5", "I6", "I7", "I9", "I10", "I11", "I14", "I15", "I16"}

// Settings returns the service's commands, and the environment that they inherit.
func (s *Service) Settings() []string {
	return slices.Concat(s.Workers, []string{s.Publisher, s.Load}, os.Environ())
}

// version returns the i-th worker's command.
func (s *Service) version(p *process, i int) string {
	if s.Replace {
		p.mu.Lock()
		defer p.mu.Unlock()
		return s.Workers[min(p.replaced, len(s.Workers)-1)]
	}
	return s.Workers[i%len(s.Workers)]
}

// replace performs a rolling upgrade through each version, spread over the duration.
func (r *run) replace(within time.Duration) {
	versions := len(r.options.Service.Workers)
	pause := within / time.Duration((versions-1)*len(r.processes)+1)
	for range versions - 1 {
		for _, p := range r.processes {
			if sleep(r.context, pause); p.name != publisher && r.context.Err() == nil {
				p.mu.Lock()
				p.replaced++
				p.mu.Unlock()
				p.terminate(false)
			}
		}
	}
}

// program returns a launcher for a service's shell command.
func (r *run) program(command func() string) func(l *incarnation) *exec.Cmd {
	return func(l *incarnation) *exec.Cmd {
		uri := r.database.proxyURI(l.proxy.Addr().String())
		program := exec.CommandContext(r.context, "sh", "-c", command())
		// An inherited URIVariable may name a production server, so it is always overwritten.
		program.Env = append(os.Environ(), URIVariable+"="+uri, HandlerVariable+"="+l.reportURL(r.reports)+handlerPath)
		if l.name == publisher {
			program.Env = append(program.Env, fmt.Sprint(EventsVariable, "=", r.eventsOfTrial()))
		}
		if variable := r.options.Service.URIVariable; variable != "" {
			program.Env = append(program.Env, variable+"="+uri)
		}
		return program
	}
}

// addProcesses adds the workers and the publisher.
func (r *run) addProcesses(workers int) {
	s := r.options.Service
	for i := range workers {
		name := fmt.Sprintf("worker-%d", i+1)
		if s == nil {
			r.add(name, r.referenceCommand)
			continue
		}
		p := r.add(name, nil)
		p.opaque, p.launch = true, r.program(func() string { return s.version(p, i) })
	}
	if s == nil || len(s.Events) > 0 {
		r.add(publisher, r.referenceCommand).runsOnce = r.trial.Load() != nil
		return
	}
	p := r.add(publisher, r.program(func() string { return cmp.Or(s.Load, s.Publisher) }))
	p.opaque = true
	p.runsOnce = s.Publisher != ""
}

// inferEvents derives, from a reply to an opaque process, the reports that it would have sent:
// publications and subscriptions. The caller holds the lock.
func (r *record) inferEvents(c *call, reply bson.D) {
	switch store.Point(c.point) {
	case protocol.Publish, protocol.PublishVerify:
		body, _ := c.request.Body()
		for _, id := range publishedIDs(body) {
			r.add(journal.Event{Kind: journal.Published, Process: c.incarnation.index, Data: &journal.Publication{
				Event: id, InTransaction: inTransaction(body),
			}})
		}
	case protocol.SubscriptionFind:
		body, _ := c.request.Body()
		r.opened(c.incarnation, document.Text(commandOf(body).Filter, "consumerGroup"))
		cursor, _ := document.Get(reply, "cursor").(bson.D)
		if found := first(cursor, "firstBatch"); found != nil {
			r.subscribed(c.incarnation, found)
		}
	case protocol.SubscriptionCreate:
		if !c.incarnation.namesSteps { // the engine reads its subscription back, and Pulse does not
			body, _ := c.request.Body()
			r.subscribed(c.incarnation, first(body, "documents"))
		}
	}
}

// publishedIDs returns the event IDs in the command of a Publish or PublishAll.
func publishedIDs(body bson.D) (ids []string) {
	inserted, _ := document.Get(body, "documents").(bson.A)
	for _, event := range inserted {
		event, _ := event.(bson.D)
		ids = append(ids, document.Text(event, "_id"))
	}
	if len(ids) > 0 {
		return ids
	}
	statements, several := document.Get(body, "updates").(bson.A)
	if !several {
		return []string{document.Text(commandOf(body).Filter, "_id")}
	}
	for _, statement := range statements {
		statement, _ := statement.(bson.D)
		filter, _ := document.Get(statement, "q").(bson.D)
		among, _ := document.Get(filter, "_id").(bson.D)
		if all, ok := document.Get(among, "$in").(bson.A); ok {
			for _, id := range all {
				id, _ := id.(string)
				ids = append(ids, id)
			}
			continue
		}
		ids = append(ids, document.Text(filter, "_id"))
	}
	return ids
}

func (r *record) opened(l *incarnation, group string) {
	r.addSetupEvent(l, journal.Event{Kind: journal.EngineOpened, Process: l.index, Data: &journal.Engine{Group: group}})
}

func (r *record) subscribed(l *incarnation, found bson.D) {
	limit := cmp.Or(l.run.options.Service.Concurrency, math.MaxInt32)
	r.addSetupEvent(l, journal.Event{Kind: journal.Subscribed, Process: l.index, Data: &journal.Subscription{
		Group: document.Text(found, "consumerGroup"), Topic: document.Text(found, "topic"),
		Latest: document.Text(found, "offsetReset") == "latest", Concurrency: limit,
	}})
}

// addSetupEvent records, once, an event that holds for the rest of the incarnation.
func (r *record) addSetupEvent(l *incarnation, event journal.Event) {
	if !slices.ContainsFunc(l.setupEvents, func(known journal.Event) bool { return reflect.DeepEqual(known, event) }) {
		l.setupEvents = append(l.setupEvents, event)
		r.add(event)
	}
}
