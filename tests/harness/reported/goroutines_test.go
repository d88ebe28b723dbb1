//go:build fencepost_integration

package reported

// Races, deadlocks and shutdown bugs within one process.

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// metrics buffers counters, and sends them every 100 ms.
type metrics struct {
	mutex  sync.Mutex
	buffer []string
	stop   chan struct{}
	fixed  bool
}

func (m *metrics) count(name string) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.buffer = append(m.buffer, name)
}

func (m *metrics) flush() error {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if len(m.buffer) == 0 {
		return nil
	}
	_, err := post("http://agent.example/?names="+strings.Join(m.buffer, ","), 3*time.Second)
	if err == nil {
		m.buffer = nil
	}
	return err
}

func (m *metrics) flushPeriodically() {
	for {
		select {
		case <-time.After(100 * time.Millisecond):
			_ = m.flush() // the buffer stays for the next attempt
		case <-m.stop:
			return
		}
	}
}

func (m *metrics) close() error {
	if close(m.stop); m.fixed {
		return m.flush()
	}
	return nil
}

// Closing a metrics client discards its buffer.
func closeWithoutFlush(w *simtest.World, fixed bool) {
	lost, received := w.Never("a metric is missing after a successful close"), map[string]bool{}
	w.Serve("agent.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for name := range strings.SplitSeq(r.FormValue("names"), ",") {
			received[name] = true
		}
	}))
	w.Go("job", func(_ context.Context, p *simtest.Process) error {
		client, stages := &metrics{stop: make(chan struct{}), fixed: fixed}, []string{"read", "sorted", "written"}
		go client.flushPeriodically()
		for _, stage := range stages {
			time.Sleep(time.Second)
			client.count(stage)
		}
		if err := client.close(); err != nil {
			return err
		}
		for _, stage := range stages {
			if !received[stage] {
				lost.Saw(p, stage)
			}
		}
		return nil
	})
}

// uploader uploads files in the background, and keeps the first error.
type uploader struct {
	mutex   sync.Mutex
	err     error
	queue   chan int
	workers sync.WaitGroup
	fixed   bool
}

func (u *uploader) work() {
	for file := range u.queue {
		_, err := post(fmt.Sprint("http://objects.example/", file), time.Minute)
		u.mutex.Lock()
		u.err = cmp.Or(u.err, err)
		u.mutex.Unlock()
	}
}

// submit queues a file, unless an upload has failed.
func (u *uploader) submit(file int) {
	u.mutex.Lock()
	failed := u.err != nil
	if u.fixed {
		u.mutex.Unlock()
	} else {
		defer u.mutex.Unlock()
	}
	if !failed {
		u.queue <- file
	}
}

func (u *uploader) wait() error {
	close(u.queue)
	u.workers.Wait()
	return u.err
}

// A producer sends on a bounded queue while it holds the mutex that the workers need for their
// results. They deadlock once the uploads fall behind.
func sendUnderMutex(w *simtest.World, fixed bool) {
	w.Serve("objects.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		time.Sleep(200 * time.Millisecond)
	}))
	committed := expect(w, "the commit finishes", 1)
	w.Go("committer", func(_ context.Context, p *simtest.Process) error {
		uploads := &uploader{queue: make(chan int, 2), fixed: fixed}
		uploads.workers.Go(uploads.work)
		uploads.workers.Go(uploads.work)
		for file := range 8 {
			time.Sleep(time.Second) // to write the file
			uploads.submit(file)
		}
		err := uploads.wait()
		if err == nil {
			committed.advance(p)
		}
		return err
	})
}

// notifier delivers alerts to a webhook, and drops them when it is busy or closed.
type notifier struct {
	alerts chan string
	done   chan struct{}
	fixed  bool
}

func (n *notifier) notify(alert string) {
	select {
	case <-n.done:
		return
	default:
	}
	select {
	case n.alerts <- alert:
	default:
	}
}

func (n *notifier) deliver() {
	for {
		select {
		case alert, open := <-n.alerts:
			if !open {
				return
			}
			_, _ = post("http://webhook.example/"+alert, 3*time.Second) // best effort
		case <-n.done:
			return
		}
	}
}

func (n *notifier) close() {
	if close(n.done); !n.fixed {
		close(n.alerts)
	}
}

// A sender finds the notifier open, and then panics on the channel that shutdown has just closed.
func sendOnClosedChannel(w *simtest.World, fixed bool) {
	delivered := w.AtMostOnce("no alert is delivered twice")
	w.Serve("webhook.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		delivered.Did(nil, r.URL.Path)
	}))
	w.Go("monitor", func(ctx context.Context, p *simtest.Process) error {
		alerts := &notifier{alerts: make(chan string, 16), done: make(chan struct{}), fixed: fixed}
		var running sync.WaitGroup
		running.Go(alerts.deliver)
		running.Go(func() {
			for i := range 5 {
				time.Sleep(time.Second)
				alerts.notify(fmt.Sprintf("alert-%d-%d", p.Life(), i))
			}
		})
		select {
		case <-ctx.Done():
		case <-time.After(3 * time.Second):
		}
		alerts.close()
		running.Wait()
		return nil
	})
}

// socket is a driver's connection, whose read loop marks it as dead.
type socket struct {
	conn    net.Conn
	replies chan struct{}
	mutex   sync.Mutex
	dead    error
}

func (s *socket) readLoop() {
	defer close(s.replies)
	defer s.conn.Close()
	for {
		if _, err := s.conn.Read(make([]byte, 1)); err != nil {
			s.mutex.Lock()
			defer s.mutex.Unlock()
			s.dead = err
			return
		}
		s.replies <- struct{}{}
	}
}

func (s *socket) alive(fixed bool) bool {
	if fixed {
		s.mutex.Lock()
		defer s.mutex.Unlock()
	}
	return s.dead == nil
}

func (s *socket) query() (answered bool) {
	_ = s.conn.SetDeadline(time.Now().Add(10 * time.Second)) // if it fails, so does Write
	if _, err := s.conn.Write([]byte{1}); err == nil {
		_, answered = <-s.replies
	}
	return answered
}

// A session reads a socket's state without the mutex, while the read loop writes it. The report
// shows a warning of the race detector, and no other symptom.
func unlockedRead(w *simtest.World, fixed bool) {
	serveTCP(w, "server", echo)
	answered := expect(w, "each query is answered", 3)
	w.Go("client", func(ctx context.Context, p *simtest.Process) error {
		var current *socket
		for ctx.Err() == nil && !answered.finished() {
			if time.Sleep(time.Second); current == nil || !current.alive(fixed) {
				conn, err := dial("server")
				if err != nil {
					continue
				}
				current = &socket{conn: conn, replies: make(chan struct{}, 1)}
				go current.readLoop()
			}
			if current.query() {
				answered.advance(p)
			}
		}
		return ctx.Err()
	})
}
