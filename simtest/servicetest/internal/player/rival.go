package player

import (
	"bytes"
	"io"
	"net/http"
	"net/url"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rival"
)

// rivalOf returns another user's version of a step. It has the route of that step.
func (a Application) rivalOf(step Request, recipe rival.Recipe, records []state.Record) Request {
	other := step
	other.routeOfStep = step.route()
	if recipe.IsGiven {
		other.Prepare = func(r *http.Request) {
			step.Prepare(r)
			edit, _ := a.RivalFor(step.route())
			edit(r)
			measure(r)
		}
		return other
	}
	address := step.parsed()
	changed := recipe.Apply(rival.Request{Target: address.RequestURI(), Body: step.Body, Header: step.Header}, records)
	origin := url.URL{Scheme: address.Scheme, User: address.User, Host: address.Host}
	other.URL = origin.String() + changed.Target
	other.Body = changed.Body
	other.Header = changed.Header
	return other
}

// measure sets the length of a body that the user may have replaced.
func measure(r *http.Request) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body) // the application refuses a body that is cut short
	}
	r.ContentLength = int64(len(body))
	r.GetBody = nil
	r.Body = http.NoBody
	if len(body) > 0 {
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
}

// RivalFor returns the entry of Rivals for a step. A name without a query stands for all steps with
// that path.
func (a Application) RivalFor(route string) (edit func(*http.Request), isListed bool) {
	if edit, isListed = a.Rivals[route]; !isListed {
		edit, isListed = a.Rivals[WithoutQuery(route)]
	}
	return edit, isListed
}
