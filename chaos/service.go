package chaos

import (
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Service is a program that uses the engine and knows nothing of chaos. It runs until it gets
// SIGTERM, and is started again when it ends.
type Service struct {
	// Workers are shell commands. Several take turns: versions in a rolling upgrade.
	Workers []string
	// Replace lets all workers begin with the first command, and replaces them one by one by the
	// next, instead of giving each its turn.
	Replace bool
	// Load is a shell command that makes the workers' events, itself or through them, until it gets
	// SIGTERM. Without one, Events are published again and again.
	Load   string
	Events []Event
	// URIVariable is the environment variable in which the programs expect the connection string.
	// Default: FENCEPOST_MONGODB_URI.
	URIVariable string
}

// Event is what is published, its data as Extended JSON.
type Event struct{ Topic, Data string }

// Judged are the properties that can be judged of a program that tells nothing of its handlers.
var Judged = []string{"I1", "I2", "I3", "I4", "I6", "I15"}

// windows are the moments of the crash table as they are seen from outside of a service: by the
// commands before and after its handlers.
var windows = []struct {
	scenario string
	point    store.Point
	position faults.Position
}{
	{"crash-before-handler", protocol.EventRead, faults.After},
	{"crash-after-side-effect", protocol.AttemptSucceed, faults.Before},
	{"crash-after-history-success", protocol.AttemptSucceed, faults.After},
	{"crash-after-history-error", protocol.AttemptFail, faults.After},
}

// Window is the fault that does to a service what a scenario of the crash table does.
func Window(scenario string) (faults.Fault, error) {
	var known []string
	for _, w := range windows {
		if w.scenario == scenario {
			return faults.Fault{
				Kind: faults.Crash, Process: faults.AnyProcess, Point: string(w.point), Position: w.position, Occurrence: 1, Span: 300 * time.Millisecond,
			}, nil
		}
		known = append(known, w.scenario)
	}
	return faults.Fault{}, fmt.Errorf("%w: the injection point of %s is not visible from outside a service; allowed: %s", ErrUnfit, scenario, strings.Join(known, ", "))
}

// version is the command for the i-th worker: its turn, or the next version once it is replaced.
func (s *Service) version(p *process, i int) string {
	if s.Replace {
		p.mu.Lock()
		defer p.mu.Unlock()
		return s.Workers[min(p.replaced, len(s.Workers)-1)]
	}
	return s.Workers[i%len(s.Workers)]
}

// replace replaces the workers one by one, as a deployment does, and then by the version after
// that.
func (r *run) replace(within time.Duration) {
	versions := len(r.options.Service.Workers)
	pause := within / time.Duration((versions-1)*len(r.processes)+1)
	for range versions - 1 {
		for _, p := range r.processes {
			if sleep(r.context, pause); p.name != publisher && r.context.Err() == nil {
				p.mu.Lock()
				p.replaced++
				p.mu.Unlock()
				p.leave(false)
			}
		}
	}
}

// program launches a shell command of a service.
func (r *run) program(command func() string) func(l *life) *exec.Cmd {
	return func(l *life) *exec.Cmd {
		uri := r.database.through(l.gate.Addr().String())
		program := exec.CommandContext(r.context, "sh", "-c", command())
		// An inherited URIVariable may name a production server, so it is always overwritten.
		program.Env = append(os.Environ(), URIVariable+"="+uri)
		if variable := r.options.Service.URIVariable; variable != "" {
			program.Env = append(program.Env, variable+"="+uri)
		}
		return program
	}
}

// man adds the workers, and what gives them work.
func (r *run) man(workers int) {
	s := r.options.Service
	for i := range workers {
		name := fmt.Sprintf("worker-%d", i+1)
		if s == nil {
			r.add(name, r.reference)
			continue
		}
		p := r.add(name, nil)
		p.mute, p.launch = true, r.program(func() string { return s.version(p, i) })
	}
	if s == nil || s.Load == "" {
		r.add(publisher, r.reference)
	} else {
		r.add(publisher, r.program(func() string { return s.Load })).mute = true
	}
}

// derive notes what a process that tells nothing itself must have been told: that an event is
// stored, and to what it has subscribed. The caller holds the lock.
func (r *record) derive(c *call, reply bson.D) {
	switch store.Point(c.point) {
	case protocol.Publish, protocol.PublishVerify:
		body, _ := c.request.Body()
		for _, id := range stored(body) {
			r.add(journal.Event{Kind: journal.Published, Process: c.life.index, Data: &journal.Publication{
				Event: id, InTransaction: document.Has(body, "autocommit"),
			}})
		}
	case protocol.SubscriptionFind:
		body, _ := c.request.Body()
		r.opened(c.life, document.Text(commandOf(body).Filter, "consumerGroup"))
		cursor, _ := document.Get(reply, "cursor").(bson.D)
		if found := first(cursor, "firstBatch"); found != nil {
			r.subscribed(c.life, found)
		}
	}
}

// stored lists the events that a publication is about: one, or those of PublishAll.
func stored(body bson.D) (ids []string) {
	statements, several := document.Get(body, "updates").(bson.A)
	if !several {
		return []string{document.Text(commandOf(body).Filter, "_id")}
	}
	for _, statement := range statements {
		statement, _ := statement.(bson.D)
		filter, _ := document.Get(statement, "q").(bson.D)
		among, _ := document.Get(filter, "_id").(bson.D)
		if all, are := document.Get(among, "$in").(bson.A); are {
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

func (r *record) opened(l *life, group string) {
	r.lasts(l, journal.Event{Kind: journal.EngineOpened, Process: l.index, Data: &journal.Engine{Group: group}})
}

func (r *record) subscribed(l *life, found bson.D) {
	r.lasts(l, journal.Event{Kind: journal.Subscribed, Process: l.index, Data: &journal.Subscription{
		Group: document.Text(found, "consumerGroup"), Topic: document.Text(found, "topic"), Latest: document.Text(found, "offsetReset") == "latest",
	}})
}

// lasts notes what holds as long as the process lives, once.
func (r *record) lasts(l *life, event journal.Event) {
	if !slices.ContainsFunc(l.lasting, func(known journal.Event) bool { return reflect.DeepEqual(known, event) }) {
		l.lasting = append(l.lasting, event)
		r.add(event)
	}
}
