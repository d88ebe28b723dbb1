package queuetest

// The adapter and the claims of a service whose requests have a side effect.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Service adapts an endpoint, a webhook receiver, an outbox or a consumer: anything that turns a
// request into a side effect. It says three things: how to run a replica, how to send a request,
// and how to see its effect.
type Service struct {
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
	// replaced, so httptest.NewRequest can make it. A status from 200 to 299 accepts it, and after
	// anything else the client sends it again, to the other replica. Set Request or Send.
	Request func(id string) *http.Request
	// Send sends a request once, in any other way, to the replica with that host name. It returns
	// nil if the request is accepted. It runs in the client's process, which gets no faults.
	Send func(ctx context.Context, p *simtest.Process, replica, id string) error

	// Host is an outside HTTP service that the package adds to the world, such as "bank.example". A
	// request to it is an effect if it has the ID in its URL, a header or its body, and is neither
	// a GET nor a HEAD. Set Host, Count or both.
	Host string
	// Reply answers the requests to Host. By default each gets the status 200 and an empty object.
	Reply http.Handler
	// Count returns how often the effect of an ID has happened, such as the number of its rows. It
	// runs as a check does, so it may use simtest.Documents or simpostgres.Values. With Count, the
	// requests to Host are not counted, but they still fail once.
	Count func(id string) int
}

// ServiceClaims is what a service guarantees. Recovery is required. By itself it claims that each
// request is accepted, and then has its effect at least once, as with an outbox.
type ServiceClaims struct {
	// Recovery is the longest that a key stays blocked, or an accepted request waits for its
	// effect, while no fault is active. It must cover the lease of a key, the poll of a relay and
	// the longest delay of a retry. Faults last a quarter longer.
	Recovery time.Duration
	// Deduplicates says that a request which is sent again has no second effect. The exception is a
	// fault between the effect and its record, or one that holds a replica up until another has
	// taken its request over. No store of keys can help there.
	Deduplicates bool
	// NeverRepeats is Deduplicates without that exception. It holds if the effect commits together
	// with its record, or if the receiver checks a key.
	NeverRepeats bool
	// CallTimeout is as in [Claims].
	CallTimeout time.Duration
}

// The invariants of a service, for [simtest.Finding].
const (
	// RequestsAreAccepted says that no key stays blocked, and that no failure is replayed for good.
	RequestsAreAccepted = "every request is accepted in the end"
	// EffectsHappen says that no accepted request is lost.
	EffectsHappen = "every accepted request has its effect"
	// EffectsHappenOnce is the claim Deduplicates or NeverRepeats.
	EffectsHappenOnce = "no effect repeats"
	// ReplicasRecover says that once the faults are over, each replica that lives serves requests,
	// and does its background work.
	ReplicasRecover = "every replica serves later requests"
)

// CheckService is [Check] for a service. The names client, replica-1, replica-2 and observer are
// taken.
func CheckService(t testing.TB, options simtest.Options, claims ServiceClaims, open func(w *simtest.World) Service) {
	t.Helper()
	if err := claims.validate(open); err != nil {
		t.Fatal(err)
	}
	simtest.Check(t, options, buildService(claims, open))
}

// ExploreService is [Explore] for a service.
func ExploreService(options simtest.Options, claims ServiceClaims, open func(w *simtest.World) Service) (*simtest.Report, error) {
	if err := claims.validate(open); err != nil {
		return nil, err
	}
	return simtest.Explore(options, buildService(claims, open))
}

func (c ServiceClaims) validate(open func(*simtest.World) Service) error {
	switch {
	case open == nil:
		return invalid(errNoAdapter)
	case c.Recovery < time.Second || c.Recovery > 24*time.Hour:
		return invalid(fmt.Errorf("ServiceClaims.Recovery is %v, but must be from 1s to 24h", c.Recovery))
	}
	return invalid(crashtable.CheckCallTimeout(c.CallTimeout, c.Recovery))
}

func (c ServiceClaims) deduplicates() bool { return c.Deduplicates || c.NeverRepeats }

func (c ServiceClaims) guarantees() []crashtable.Guarantee {
	var g crashtable.Guarantees
	g.Add(true, fmt.Sprint("Recovery: ", c.Recovery))
	g.AddAlone("replica")
	g.Add(c.Deduplicates, "Deduplicates")
	g.Add(c.NeverRepeats, "NeverRepeats")
	g.AddCallTimeout(c.CallTimeout)
	return g
}

func (s Service) hasProgram() bool { return s.Program.Main != nil || s.Program.Package != "" }

func (s Service) port() int { return cmp.Or(s.Port, 80) }

func (s Service) check() error {
	ways := 0
	for _, set := range []bool{s.hasProgram(), s.Handler != nil, s.Run != nil} {
		if set {
			ways++
		}
	}
	switch {
	case ways != 1:
		return errors.New("queuetest: the Service needs exactly one of Program, Handler and Run")
	case (s.Request == nil) == (s.Send == nil):
		return errors.New("queuetest: the Service needs exactly one of Request and Send")
	case s.Host == "" && s.Count == nil:
		return errors.New("queuetest: the Service needs Host or Count, to see an effect")
	case s.Host == "" && s.Reply != nil:
		return errors.New("queuetest: Service.Reply needs Service.Host")
	case s.Port < 0 || s.Port > 65535:
		return fmt.Errorf("queuetest: Service.Port is %d, but must be from 1 to 65535, or 0 for the default of 80", s.Port)
	}
	return nil
}
