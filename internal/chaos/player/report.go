package player

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// report is a process's message about its engine, handlers or effects. The process waits for the
// response, so the report is recorded before anything it causes.
type report struct {
	Kind string          // journal event kind
	Task string          // the process's name for the handler's task
	Data json.RawMessage // journal event data
}

// reportKinds lists the events that a process can report, each with its injection point, if any.
var reportKinds = []struct {
	kind  journal.Kind
	point string
	data  func() journal.Data
}{
	{journal.HandlerStarted, protocol.HandlerStart, func() journal.Data { return &journal.Attempt{} }},
	{journal.HandlerEnded, protocol.HandlerEnd, func() journal.Data { return &journal.Attempt{} }},
	{journal.HandlerCancelled, "", func() journal.Data { return &journal.Attempt{} }},
	{journal.EffectPerformed, protocol.Effect, func() journal.Data { return &journal.Effect{} }},
	{journal.Answered, "", func() journal.Data { return &journal.Reply{} }},
	{journal.ErrorReported, "", func() journal.Data { return &journal.Problem{} }},
	{journal.EngineOpened, "", func() journal.Data { return &journal.Engine{} }},
	{journal.Subscribed, "", func() journal.Data { return &journal.Subscription{} }},
	{journal.Unsubscribed, "", func() journal.Data { return &journal.Subscription{} }},
	{journal.Published, "", func() journal.Data { return &journal.Publication{} }},
	{journal.ProcessClosed, "", func() journal.Data { return &journal.Problem{} }},
}

// goroutines is the kind of the report that carries the goroutine count. It is no journal event.
const goroutines = "goroutines"

// listen serves reports until the run ends.
func (r *run) listen() (address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: r}
	r.tasks.Go(func() { _ = server.Serve(r.clock.Watch(listener)) }) // it ends with Close
	r.tasks.Go(func() {
		<-r.context.Done()
		_ = server.Close()
	})
	return "http://" + listener.Addr().String(), nil
}

// ServeHTTP receives a report at /process/incarnation, or the call of a handler below it.
func (r *run) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var rep report
	var process, number int
	_, err := fmt.Sscanf(request.URL.Path, "/%d/%d", &process, &number)
	isHandler := strings.HasSuffix(request.URL.Path, handlerPath)
	if err == nil && !isHandler {
		err = json.NewDecoder(request.Body).Decode(&rep)
	}
	if err != nil || process < 1 || process > len(r.processes) {
		http.Error(w, fmt.Sprintf("not a report: %v", err), http.StatusBadRequest)
		return
	}
	l := r.processes[process-1].alive(number)
	if l != nil && isHandler {
		r.serveHandler(w, request, l)
		return
	}
	if l == nil || !r.handleReport(l, rep) {
		panic(http.ErrAbortHandler) // hangs up
	}
	if rep.Kind == journal.Published.String() {
		r.throttle(l)
	}
	w.WriteHeader(http.StatusNoContent)
}

// maxUnsettled is the backlog above which publishers are throttled.
const maxUnsettled = 1000

// throttle blocks a publisher until the workers catch up, which adapts the load to the machine.
func (r *run) throttle(l *incarnation) {
	for !l.isDead() && r.context.Err() == nil && r.record.countUnsettled() > maxUnsettled {
		sleep(r.context, pollInterval)
	}
}

// alive returns the running incarnation if it has the number (0 matches any), and otherwise nil.
func (p *process) alive(number int) *incarnation {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == nil || p.running.dead || number > 0 && p.running.number != number {
		return nil
	}
	return p.running
}

// handleReport records a report, injects the faults that are due, and returns whether to respond.
func (r *run) handleReport(l *incarnation, rep report) bool {
	if rep.Kind == goroutines {
		count, err := strconv.ParseInt(string(rep.Data), 10, 64)
		l.goroutines.Store(count)
		return err == nil
	}
	for _, known := range reportKinds {
		if known.kind.String() == rep.Kind {
			data := known.data()
			return json.Unmarshal(rep.Data, data) == nil && r.recordStep(l, rep.Task, known.kind, known.point, data)
		}
	}
	return false
}

// recordStep records an event of a process, and injects the faults that are due at its point. It
// returns false if the process has died, or the event was an effect that is lost.
func (r *run) recordStep(l *incarnation, taskName string, kind journal.Kind, point string, data journal.Data) bool {
	r.busy.RLock()
	defer r.busy.RUnlock()
	r.record.mu.Lock()
	task := 0
	if taskName != "" {
		task = r.record.task(l, taskName)
	}
	r.record.mu.Unlock()
	event := journal.Event{Kind: kind, Process: l.index, Task: task, Data: data}
	recorded := false
	recordOnce := func() (effective bool) {
		if !recorded {
			r.record.recordReport(l, event)
			r.record.noteVisit(l, visit{point: point, effective: true})
			recorded = true
		}
		return true
	}
	if kind == journal.HandlerStarted {
		recordOnce() // the handler has started, whatever fault fires now
	}
	if l.withFaults(point, task, recordOnce, func() {}) == answered {
		return true
	}
	if l.isDead() || point == protocol.Effect {
		return false // an effect is an external message, and can be lost
	}
	return recordOnce()
}

// recordReport records a reported event. A subscription is backdated to its last database reply,
// because the engine may start work on it before the report arrives.
func (r *record) recordReport(l *incarnation, event journal.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if event.Kind == journal.EngineOpened || event.Kind == journal.Subscribed {
		l.setupEvents = append(l.setupEvents, event)
	}
	if event.Kind == journal.Subscribed && l.subscribeIndex > 0 {
		r.entries[l.subscribeIndex].event = event
		return
	}
	r.add(event)
	l.closed = l.closed || event.Kind == journal.ProcessClosed
}

// closeLater moves ProcessClosed to the end of the record when a command arrives that the process
// sent, and abandoned, before closing. The caller holds the lock.
func (r *record) closeLater(l *incarnation) {
	for i, entry := range slices.Backward(r.entries) {
		if entry.event.Kind == journal.ProcessClosed && entry.event.Process == l.index {
			r.entries[i].event = journal.Event{}
			r.add(entry.event)
			return
		}
	}
}

func (l *incarnation) reportURL(address string) string {
	return address + "/" + strconv.Itoa(l.index) + "/" + strconv.Itoa(l.number)
}
