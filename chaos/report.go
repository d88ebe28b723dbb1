package chaos

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// report is what a process tells of its engine, its handlers and their effects. It waits for the
// answer, so that the record has it before anything that follows.
type report struct {
	Kind string          // of the journal's event
	Task string          // the handler's, as the process names it
	Data json.RawMessage // of the journal's event
}

// reported are the events that processes can tell of, and the points at which faults can strike
// them then.
var reported = []struct {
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

// goroutines is the kind of a report that is no event: how many there are.
const goroutines = "goroutines"

// listen takes reports until the run is over.
func (r *run) listen() (address string, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: r}
	r.tasks.Go(func() { _ = server.Serve(listener) }) // it ends with Close
	r.tasks.Go(func() {
		<-r.context.Done()
		_ = server.Close()
	})
	return "http://" + listener.Addr().String(), nil
}

// ServeHTTP takes a report at /process/life.
func (r *run) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	var told report
	var process, number int
	_, err := fmt.Sscanf(request.URL.Path, "/%d/%d", &process, &number)
	if err == nil {
		err = json.NewDecoder(request.Body).Decode(&told)
	}
	if err != nil || process < 1 || process > len(r.processes) {
		http.Error(w, fmt.Sprintf("not a report: %v", err), http.StatusBadRequest)
		return
	}
	l := r.processes[process-1].present(number)
	if l == nil || !r.hear(l, told) {
		panic(http.ErrAbortHandler) // hangs up
	}
	if told.Kind == journal.Published.String() {
		r.ease(l)
	}
	w.WriteHeader(http.StatusNoContent)
}

// mostOpen is how many events may wait for their end while somebody publishes more.
const mostOpen = 1000

// ease lets a publisher wait until the workers keep up, so that the load is as much as the machine
// can carry.
func (r *run) ease(l *life) {
	for !l.isOver() && r.context.Err() == nil && r.record.open() > mostOpen {
		sleep(r.context, look)
	}
}

// present is the life with the number, or whichever there is if that is 0; nil if it is over.
func (p *process) present(number int) *life {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now == nil || p.now.over || number > 0 && p.now.number != number {
		return nil
	}
	return p.now
}

// hear notes a report, with the faults that strike there, and tells whether it is to be answered.
func (r *run) hear(l *life, told report) bool {
	if told.Kind == goroutines {
		count, err := strconv.ParseInt(string(told.Data), 10, 64)
		l.goroutines.Store(count)
		return err == nil
	}
	r.busy.RLock()
	defer r.busy.RUnlock()
	for _, known := range reported {
		if known.kind.String() != told.Kind {
			continue
		}
		data := known.data()
		if json.Unmarshal(told.Data, data) != nil {
			return false
		}
		r.record.mu.Lock()
		task := 0
		if told.Task != "" {
			task = r.record.task(l, told.Task)
		}
		r.record.mu.Unlock()
		event := journal.Event{Kind: known.kind, Process: l.index, Task: task, Data: data}
		noted := false
		note := func() {
			if !noted {
				r.record.hear(l, event)
				noted = true
			}
		}
		if known.kind == journal.HandlerStarted {
			note() // whoever tells of it has begun, whatever strikes now
		}
		if l.around(known.point, task, note, func() {}) == answered {
			return true
		}
		if l.isOver() || known.point == protocol.Effect {
			return false // an effect is a message to somebody, and can be lost
		}
		note()
		return true
	}
	return false
}

// hear notes an event. A subscription begins with the answer to its last question: the engine may
// work for it before the process has told.
func (r *record) hear(l *life, event journal.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if event.Kind == journal.EngineOpened || event.Kind == journal.Subscribed {
		l.lasting = append(l.lasting, event)
	}
	if event.Kind == journal.Subscribed && l.place > 0 {
		r.entries[l.place].event = event
		return
	}
	r.add(event)
	l.closed = l.closed || event.Kind == journal.ProcessClosed
}

// closeLater puts off that a process has closed: a command arrives that it had sent before, and had
// given up. The caller holds the lock.
func (r *record) closeLater(l *life) {
	for i, entry := range slices.Backward(r.entries) {
		if entry.event.Kind == journal.ProcessClosed && entry.event.Process == l.index {
			r.entries[i].event = journal.Event{}
			r.add(entry.event)
			return
		}
	}
}

// here is where a life sends its reports.
func (l *life) here(address string) string {
	return address + "/" + strconv.Itoa(l.index) + "/" + strconv.Itoa(l.number)
}
