package servicetest

// The processes of an endpoint's run: its replicas, the client and the outside host.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

var replicas = []string{"replica-1", "replica-2"}

func buildEndpoint(claims Claims, open func(*simtest.World) Endpoint) func(*simtest.World) {
	return func(w *simtest.World) {
		endpoint := open(w)
		d, err := newEndpointDriver(w, claims, endpoint)
		if err != nil {
			w.Stores().Fail(err)
			return
		}
		w.Go(traffic.Client, d.SendAll)
		w.Driver(traffic.Client)
		for _, name := range replicas {
			switch {
			case endpoint.hasProgram():
				w.Exec(name, endpoint.Program)
			case endpoint.Handler != nil:
				w.Go(name, endpoint.serve)
			default:
				w.Go(name, endpoint.Run)
			}
		}
		w.Client(traffic.Observer, func(ctx context.Context, p *simtest.Process) error { return d.Run.Watch(ctx, traffic.ActorOf(p), d) })
		if endpoint.Host != "" {
			w.Serve(endpoint.Host, d)
		}
		for _, server := range w.Stores().Hosts() {
			if server.Name == endpoint.Host {
				server.Decide = d.decide
			}
		}
		if all := endpoint.counters(); len(all) > 0 {
			w.Always("Service.Count", d.Recount(all))
		}
		if err := d.Run.CheckWorkers(); err != nil {
			w.Stores().Fail(fmt.Errorf("servicetest: Workers: %w", err))
		}
	}
}

func newEndpointDriver(w *simtest.World, claims Claims, endpoint Endpoint) (*endpointDriver, error) {
	if err := endpoint.check(); err != nil {
		return nil, err
	}
	d := &endpointDriver{claims: claims, endpoint: endpoint, numbered: map[int]*traffic.Request{}}
	d.Recovery = claims.Recovery
	d.IsFinal = func(_ *traffic.Delivery, err error) bool { return traffic.HasStatus(err, endpoint.Final) }
	subject := claims.subject(append([][]string{replicas}, endpoint.Workers...), endpoint.effects())
	subject.Guarantees.AddAlone("replica")
	subject.Spans = d.spans
	subject.OutageIn = atEffect
	subject.Unreached = "its name in the adapter's Workers"
	subject.Grammar = traffic.Grammar(1, len(replicas), endpoint.Host != "")
	if claims.deduplicates() {
		subject.Grammar = traffic.Grammar(3, len(replicas), endpoint.Host != "")
	}
	scenes := endpointScenes(claims, endpoint)
	for _, s := range scenes {
		subject.Scenes = append(subject.Scenes, s.Scene)
	}
	d.Run = w.CrashTable(subject)
	if d.Run.Scene != crashtable.Generated {
		d.scene = sceneOf(scenes, d.Run.Scene)
	}
	var err error
	d.ops, err = traffic.Generated(d.Run)
	return d, err
}

func (e Endpoint) counters() traffic.Counters {
	all := traffic.Counters{}
	maps.Copy(all, e.Effects)
	if e.Count != nil {
		all[""] = e.Count
	}
	return all
}

func (e Endpoint) effects() []history.NamedEffect {
	var all []history.NamedEffect
	if e.Count == nil && e.Host != "" {
		all = append(all, history.NamedEffect{Hint: fmt.Sprintf("no request to %s, other than a GET, has had its ID", e.Host)})
	}
	for _, name := range e.counters().Names() {
		all = append(all, history.NamedEffect{Name: name})
	}
	return all
}

// serve is the main function of a replica that has a Handler.
func (e Endpoint) serve(ctx context.Context, p *simtest.Process) error {
	handler, err := e.Handler(ctx, p)
	if err != nil {
		return fmt.Errorf("Endpoint.Handler: %w", err)
	}
	if handler == nil {
		return errors.New("Endpoint.Handler has returned no handler")
	}
	server := &http.Server{Addr: fmt.Sprint(":", e.port()), Handler: handler}
	ended := make(chan error, 1)
	go func() { ended <- server.ListenAndServe() }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.WithoutCancel(ctx))
	}
}

// send makes one try.
func (e Endpoint) send(ctx context.Context, p *simtest.Process, replica, id string) error {
	if e.Send != nil {
		return e.Send(ctx, p, replica, id)
	}
	request := e.Request(id)
	if request == nil {
		return errors.New("Endpoint.Request has returned nil")
	}
	request = request.Clone(ctx)
	request.RequestURI = ""
	request.URL.Scheme = "http"
	request.URL.Host = net.JoinHostPort(replica, fmt.Sprint(e.port()))
	_, err := traffic.Exchange(request)
	return err
}

// ServeHTTP is Endpoint.Host.
func (d *endpointDriver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	head, _ := httputil.DumpRequest(r, false) // only a body can fail
	text := append(head, traffic.BodyOf(r)...)
	isEffect := d.endpoint.isEffect(r)
	var decision backend.Decision
	d.Run.Serve(func(causes []*history.Call) {
		if isEffect {
			decision = d.receive(string(text), causes)
		}
	})
	if decision.Declined {
		traffic.Decline(w)
	} else {
		traffic.Reply(d.endpoint.Reply, w, r)
	}
	if decision.Takes > 0 {
		d.Run.DelayReply(decision.Takes)
	}
}

// decide is ServeHTTP for a backend.Host.
func (d *endpointDriver) decide(effect backend.Effect) (decision backend.Decision) {
	d.Run.ServeOp(effect.Op, func(causes []*history.Call) { decision = d.receive(effect.Text, causes) })
	return decision
}

// receive takes a call as the effect of each request whose ID it has.
func (d *endpointDriver) receive(text string, causes []*history.Call) (decision backend.Decision) {
	for _, request := range d.Requests {
		if strings.Contains(text, request.ID) {
			decision.Takes = history.EffectTakes
			decision.Declined = d.reachesHost(request, causes) || decision.Declined
		}
	}
	return decision
}

func (e Endpoint) isEffect(r *http.Request) bool {
	if e.IsEffect == nil {
		return !traffic.IsRead(r.Method)
	}
	return e.IsEffect(r.Method, r.URL.Path)
}

// reachesHost reports whether the host declines a request's effect.
func (d *endpointDriver) reachesHost(r *traffic.Request, causes []*history.Call) (declined bool) {
	if r.Fails && !r.Declined.IsSet() {
		r.Declined = d.Run.Advance()
		d.Run.Record(history.Entry{Kind: history.Decline})
		d.Active = d.Run.Now
		return true
	}
	if d.endpoint.Count == nil {
		d.Happened(r, "", causes)
	}
	return false
}
