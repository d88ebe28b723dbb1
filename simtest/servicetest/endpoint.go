package servicetest

// The adapter of a service whose requests have an ID, and a side effect that shows it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// Endpoint adapts an endpoint, a webhook receiver, an outbox or a consumer: anything that turns a
// request into a side effect. It says three things: how to run a replica, how to send a request,
// and how to see its effect.
type Endpoint struct {
	// Program is a replica with an unmodified main function. Set one of Program, Handler and Run.
	Program simtest.Program
	// Handler opens the clients of a replica, starts its background work, and returns what it
	// serves. ctx ends at SIGTERM, after which requests in flight may finish. If the background
	// work fails, end the replica with log.Fatal, as a main function would: it then restarts.
	Handler func(ctx context.Context, p *simtest.Process) (http.Handler, error)
	// Run is the main function of any other replica, such as a consumer. It returns when ctx ends.
	Run func(ctx context.Context, p *simtest.Process) error
	// Port is the one at which Request reaches a replica. The default is 80.
	Port int

	// Request returns the request with an ID, which has the form of a UUID. Its scheme and host are
	// replaced, so httptest.NewRequest can make it. A status from 200 to 299 accepts it, as does
	// 303. After any other the client sends it again, to the other replica. Set Request or Send.
	Request func(id string) *http.Request
	// Send sends a request once, in any other way, to the replica with that host name. It returns
	// nil if the request is accepted. It runs in the client's process, which gets no faults.
	Send func(ctx context.Context, p *simtest.Process, replica, id string) error

	// Host is an outside HTTP service that the package adds to the world, such as "bank.example". A
	// request to it is an effect if it has the ID in its URL, a header or its body, and is neither
	// a GET nor a HEAD. If it is the host of a simsmtp server, so is a mail that has the ID. Set
	// Host, Count or both.
	Host string
	// Reply answers the requests to Host. By default each gets the status 200 and an empty object.
	Reply http.Handler
	// Count returns how often the effect of an ID has happened, such as the number of its rows. It
	// runs as a check does, so it may use simmongo.Documents or simpostgres.Values. With Count, the
	// requests to Host are not counted, but they still fail once.
	Count func(id string) int
	// Effects has a function like Count for each further effect that every request must have, by
	// its name. Unlike Count, it leaves the requests to Host counted.
	Effects map[string]func(id string) int
	// IsEffect selects the requests to Host that count, if some with the ID change nothing, such as
	// a quote before a charge.
	IsEffect func(method, path string) bool

	// Final lists the statuses after which the client does not try again, such as 500 for a service
	// that replays its errors. Such an answer needs a reason: a fault, or an effect that has
	// failed.
	Final []int
	// Workers names the other processes of the service, which the adapter has added to the world,
	// in groups of replicas: {{"relay"}, {"sender-1", "sender-2"}}. Their calls then get faults
	// too.
	Workers [][]string
}

// CheckEndpoint is [simtest.Check] for an endpoint. It also logs the crash table.
//
// open is called once for every run. It adds the endpoint's servers to the world, and returns the
// adapter. The names client, replica-1, replica-2 and observer are taken.
func CheckEndpoint(t testing.TB, options simtest.Options, claims Claims, open func(w *simtest.World) Endpoint) {
	t.Helper()
	if err := validate(claims, open); err != nil {
		t.Fatal(err)
	}
	simtest.Check(t, options, buildEndpoint(claims, open))
}

// ExploreEndpoint is [simtest.Explore] for an endpoint. The table is in Report.CrashTable.
func ExploreEndpoint(options simtest.Options, claims Claims, open func(w *simtest.World) Endpoint) (*simtest.Report, error) {
	if err := validate(claims, open); err != nil {
		return nil, err
	}
	return simtest.Explore(options, buildEndpoint(claims, open))
}

var errNoAdapter = errors.New("open is nil; it must be a function that returns the adapter")

func validate(claims Claims, open func(*simtest.World) Endpoint) error {
	if open == nil {
		return invalid(errNoAdapter)
	}
	return invalid(claims.check())
}

// invalid returns nil for nil.
func invalid(problem error) error {
	if problem == nil {
		return nil
	}
	return fmt.Errorf("%w: servicetest: %w", simtest.ErrInvalid, problem)
}

func (e Endpoint) hasProgram() bool { return e.Program.Main != nil || e.Program.Package != "" }

func (e Endpoint) port() int { return cmp.Or(e.Port, 80) }

func (e Endpoint) check() error {
	ways := 0
	for _, set := range []bool{e.hasProgram(), e.Handler != nil, e.Run != nil} {
		if set {
			ways++
		}
	}
	switch {
	case ways != 1:
		return errors.New("servicetest: the adapter needs exactly one of Program, Handler and Run")
	case (e.Request == nil) == (e.Send == nil):
		return errors.New("servicetest: the adapter needs exactly one of Request and Send")
	case e.Host == "" && e.Count == nil && len(e.Effects) == 0:
		return errors.New("servicetest: the adapter needs Host or Count, to see an effect")
	case e.Host == "" && e.Reply != nil:
		return errors.New("servicetest: Endpoint.Reply needs Endpoint.Host")
	case e.Port < 0 || e.Port > 65535:
		return fmt.Errorf("servicetest: Endpoint.Port is %d, but must be from 1 to 65535, or 0 for the default of 80", e.Port)
	}
	return traffic.Counters(e.Effects).Check()
}
