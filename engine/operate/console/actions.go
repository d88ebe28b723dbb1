package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

// action has one URL, whose query names the target. GET is a dry run that asks for confirmation,
// and POST applies it.
type action struct {
	kind, effect string
	run          runner
}

type runner func(*operate.Client, context.Context, url.Values, operate.Request) (operate.Result, error)

var actions = map[string]action{
	"retry": {"retry", "Its next attempt is due at once, with the same event ID.",
		on(refOf, (*operate.Client).Retry)},
	"retry-all": {"retry", "Each gets its next attempt, with the same event ID.",
		on(filterOf, (*operate.Client).RetryAll)},
	"skip": {"skip", "The event is not handled. An ordered topic goes on with the next one.",
		on(refOf, (*operate.Client).Skip)},
	"dismiss": {"dismiss", "The event is given up. It can be retried only until it expires.",
		on(refOf, (*operate.Client).Dismiss)},
	"dismiss-all": {"dismiss", "Their events are given up. Each can be retried only until it expires.",
		on(filterOf, (*operate.Client).DismissAll)},
	"pause": {"pause", "Replicas obey from their next poll. Running handlers finish. Events wait.",
		on(topicOf, (*operate.Client).Pause)},
	"resume": {"resume", "Replicas go on at their next poll.",
		on(topicOf, (*operate.Client).Resume)},
}

func topicOf(query url.Values) (operate.Scope, error) { return scopeOf(query), nil }

func on[Target any](
	parse func(url.Values) (Target, error),
	act func(*operate.Client, context.Context, Target, operate.Request) (operate.Result, error),
) runner {
	return func(c *operate.Client, ctx context.Context, query url.Values, r operate.Request) (operate.Result, error) {
		target, err := parse(query)
		if err != nil {
			return operate.Result{}, err
		}
		return act(c, ctx, target, r)
	}
}

var errReadOnly = errors.New("actions need --allow-actions, or Options.AllowActions")

type form struct {
	operate.Request
	Address, Button, Effect string
	SignedIn                bool
}

func (c *console) confirm(a action) page {
	return func(r *http.Request) (view, error) {
		if !c.AllowActions {
			return view{}, errReadOnly
		}
		query := r.URL.Query()
		// Fix both bounds, so that the action touches only what was counted.
		if f, err := filterOf(query); err == nil && !f.Since.IsZero() {
			query.Set("since", f.Since.UTC().Format(time.RFC3339Nano))
		}
		result, err := a.run(c.client, r.Context(), query, operate.Request{DryRun: true})
		if err != nil {
			return view{}, err
		}
		if !result.Until.IsZero() {
			query.Set("until", result.Until.UTC().Format(time.RFC3339Nano))
		}
		v := view{Title: opsformat.Outcome(a.kind, result, true), Result: result}
		if result.Changed > 0 {
			name, _, _ := r.BasicAuth()
			v.Form = a.form(r, query, operate.Request{By: cmp.Or(login(r), name, c.Operator)})
		}
		return v, nil
	}
}

func (a action) form(r *http.Request, query url.Values, request operate.Request) *form {
	return &form{request, "?" + query.Encode(), capital(a.kind), a.effect, login(r) != ""}
}

func (c *console) perform(a action) page {
	return func(r *http.Request) (view, error) {
		if !c.AllowActions {
			return view{}, errReadOnly
		}
		if err := r.ParseForm(); err != nil {
			return view{}, fmt.Errorf("%w: %w", operate.ErrInvalid, err)
		}
		query := r.URL.Query()
		request := operate.Request{
			By: cmp.Or(login(r), r.PostForm.Get("by")), Reason: r.PostForm.Get("reason"),
		}
		result, err := a.run(c.client, r.Context(), query, request)
		switch status, _ := classify(err); {
		case status == http.StatusBadGateway:
			const notice = "The action may have taken effect, in whole or in part. It is safe to repeat."
			return view{Notice: notice, Form: a.form(r, query, request)}, err
		case status == http.StatusBadRequest:
			return view{Form: a.form(r, query, request)}, err
		case err != nil:
			return view{}, err
		case result.Changed == 0 || !result.Until.IsZero():
			return view{Title: opsformat.Outcome(a.kind, result, false), Result: result}, nil
		case query.Has("event"):
			next := link("delivery", "group", query.Get("group"), "event", query.Get("event"), "follow", "1")
			return view{redirect: next}, nil
		}
		return view{redirect: "./"}, nil
	}
}
