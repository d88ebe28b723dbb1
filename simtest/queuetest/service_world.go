package queuetest

// The processes of a service's run: its replicas, the client and the outside host.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/simtest"
)

const client = "client"

var replicas = []string{"replica-1", "replica-2"}

// effectTakes is how long the outside host takes to answer, so that a copy can arrive meanwhile.
const effectTakes = 370 * time.Millisecond

func buildService(claims ServiceClaims, open func(*simtest.World) Service) func(*simtest.World) {
	return func(w *simtest.World) {
		service := open(w)
		if err := service.check(); err != nil {
			w.Stores().Fail(err)
			return
		}
		j := newServiceJudge(w, claims, service)
		w.Go(client, func(ctx context.Context, p *simtest.Process) error { return sendAll(ctx, p, j) })
		w.Driver(client)
		for _, name := range replicas {
			switch {
			case service.hasProgram():
				w.Exec(name, service.Program)
			case service.Handler != nil:
				w.Go(name, service.serve)
			default:
				w.Go(name, service.Run)
			}
		}
		w.Client(observer, func(ctx context.Context, p *simtest.Process) error {
			return j.run.Watch(ctx, actorOf(p), j.step)
		})
		if service.Host != "" {
			w.Serve(service.Host, outsideHost{j})
		}
		if service.Count != nil {
			w.Always("Service.Count", j.recount)
		}
	}
}

// serve is the main function of a replica that has a Handler.
func (s Service) serve(ctx context.Context, p *simtest.Process) error {
	handler, err := s.Handler(ctx, p)
	if err != nil {
		return fmt.Errorf("Service.Handler: %w", err)
	}
	if handler == nil {
		return errors.New("Service.Handler has returned no handler")
	}
	server := &http.Server{Addr: fmt.Sprint(":", s.port()), Handler: handler}
	ended := make(chan error, 1)
	go func() { ended <- server.ListenAndServe() }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.WithoutCancel(ctx))
	}
}

// sendAll starts a goroutine for each delivery that the judge has released.
func sendAll(ctx context.Context, p *simtest.Process, j *serviceJudge) error {
	for crashtable.Sleep(ctx, j.run.Tick()) == nil {
		var due []*delivery
		j.run.Inspect(func(crashtable.Moment) { due = j.takeDue() })
		for _, d := range due {
			go deliver(ctx, p, j, d)
		}
	}
	return nil
}

// deliver sends a request until it is accepted, or the judge has given it up.
func deliver(ctx context.Context, p *simtest.Process, j *serviceJudge, d *delivery) {
	for try, goOn := 0, true; goOn; try++ {
		replica := d.replicaOf(try)
		text := fmt.Sprintf("▶ sends %s to %s", d.request.name, replica)
		j.run.Report(actorOf(p), text, func(now crashtable.Moment) { j.sending(d, now) })
		attempt, cancel := context.WithTimeout(ctx, j.clientTimeout())
		err := j.service.send(attempt, p, replica, d.request.id)
		cancel()
		text = fmt.Sprintf("■ %s has accepted %s", replica, d.request.name)
		if err != nil {
			text = fmt.Sprintf("■ %s has not accepted %s: %v", replica, d.request.name, err)
		}
		j.run.Report(actorOf(p), text, func(now crashtable.Moment) { goOn = j.answered(d, replica, err, now) })
		goOn = goOn && crashtable.Sleep(ctx, j.retryDelay()) == nil
	}
}

// send makes one try. Each has its own connection, or net/http might repeat a request by itself.
func (s Service) send(ctx context.Context, p *simtest.Process, replica, id string) error {
	if s.Send != nil {
		return s.Send(ctx, p, replica, id)
	}
	request := s.Request(id)
	if request == nil {
		return errors.New("Service.Request has returned nil")
	}
	request = request.Clone(ctx)
	request.RequestURI = ""
	request.URL.Scheme = "http"
	request.URL.Host = net.JoinHostPort(replica, fmt.Sprint(s.port()))
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("status %d %q", response.StatusCode, clip.To(strings.TrimSpace(string(body)), 80))
	}
	return err
}

// outsideHost is Service.Host.
type outsideHost struct{ judge *serviceJudge }

func (h outsideHost) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	j := h.judge
	text, _ := httputil.DumpRequest(r, true) // the body is in memory, and stays readable
	var declined, takesTime bool
	j.run.Inspect(func(now crashtable.Moment) {
		for _, request := range j.requests {
			if bytes.Contains(text, []byte(request.id)) && r.Method != http.MethodGet && r.Method != http.MethodHead {
				takesTime = true
				declined = j.reachesHost(request, now) || declined
			}
		}
	})
	switch {
	case declined:
		http.Error(w, "the effect fails once, as the test intends", http.StatusServiceUnavailable)
	case j.service.Reply != nil:
		j.service.Reply.ServeHTTP(w, r)
	default:
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, "{}")
	}
	if takesTime {
		time.Sleep(effectTakes)
	}
}
