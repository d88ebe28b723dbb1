package http

import (
	"runtime"
	"sync"
)

// simOwner is part of every Transport. The first user gets the Transport itself, and every other
// process a clone, so that a client in a package variable shares no connections.
type simOwner struct {
	first, cloned sync.Once
	process       *runtime.SimProcess
	outside       *Transport
}

func (t *Transport) simOwn() *Transport {
	p := runtime.SimCurrent()
	t.sim.first.Do(func() {
		if p != nil && DefaultTransport != RoundTripper(t) {
			t.sim.process = p
		}
	})
	switch p {
	case t.sim.process:
		return t
	case nil:
		t.sim.cloned.Do(func() { t.sim.outside = t.Clone() })
		return t.sim.outside
	}
	own, known := p.Locals[t].(*Transport)
	if !known {
		own = t.Clone()
		p.Locals[t] = own
	}
	return own
}

// simServed sends a request with the settings of a Transport.
type simServed interface {
	RoundTripAs(t *Transport, request *Request, headerTimeout error) (*Response, error)
}

// simRoundTrip lets the simulation answer for hosts that are handlers, not processes. A request
// with an invalid header is left to roundTrip, which rejects it before it dials.
func (t *Transport) simRoundTrip(request *Request) (*Response, error) {
	if p := runtime.SimCurrent(); p != nil && request.URL != nil && validateHeaders(request.Header)+validateHeaders(request.Trailer) == "" {
		if system, is := p.System.(interface {
			Served(host string) RoundTripper
		}); is {
			if served, is := system.Served(request.URL.Hostname()).(simServed); is {
				return served.RoundTripAs(t, request, errTimeout)
			}
		}
	}
	return t.simOwn().roundTrip(request)
}

func simProcess() bool { return runtime.SimCurrent() != nil }

// simOwn gives each process its own DefaultServeMux.
func (mux *ServeMux) simOwn() *ServeMux {
	p := runtime.SimCurrent()
	if p == nil || mux != DefaultServeMux {
		return mux
	}
	if p.Locals[mux] == nil {
		p.Locals[mux] = NewServeMux()
	}
	return p.Locals[mux].(*ServeMux)
}

// simFor also keeps the routes that init functions have registered.
func (mux *ServeMux) simFor(request *Request) *ServeMux {
	own := mux.simOwn()
	if own == mux {
		return mux
	}
	_, ownPattern := own.simHandler(request)
	if _, shared := mux.simHandler(request); len(shared) > len(ownPattern) {
		return mux
	}
	return own
}

// simReportPanic shows the simulation a handler's panic, which the server is about to swallow. A
// handler that has sent an error status, and then panics with an error, drops its connection on
// purpose, as with ErrAbortHandler.
func simReportPanic(w ResponseWriter) {
	if value := recover(); value != nil {
		system, is := runtime.SimCurrent().System.(interface{ Panicked(any) })
		r, _ := w.(*response)
		_, isError := value.(error)
		_, accident := value.(runtime.Error)
		hangsUp := isError && !accident && r != nil && r.cw.wroteHeader && r.status >= StatusBadRequest
		if is && value != ErrAbortHandler && !hangsUp {
			system.Panicked(value)
		}
		panic(value)
	}
}
