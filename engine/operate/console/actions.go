package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

// action has one URL, whose query names the target. GET is a dry run that asks for confirmation,
// and POST applies it. The query's revision, from a dry run, refuses both once the target changes.
type action struct {
	kind, effect string
	run          runner
}

type runner func(*operate.Client, context.Context, url.Values, operate.Request) (operate.Result, error)

var actions = map[string]action{
	"retry": {"retry", "Its next attempt is due at once, with the same event ID.",
		on(refOf, (*operate.Client).Retry)},
	"retry-all": {"retry", "The next attempt of each is due at once, with the same event ID.",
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
		r.Revision = query.Get("revision")
		r.IfItFails = true
		return act(c, ctx, target, r)
	}
}

var errReadOnly = errors.New("actions need --allow-actions, or Options.AllowActions")

// actionTimeout ends an action whose database does not answer, if the client has no timeout.
const actionTimeout = 15 * time.Minute

type form struct {
	operate.Request
	Address, Button, Effect string
	SignedIn                bool
	// ID tells a repeat of the form from a new one. Counted is the countedBy of its dry run.
	ID, Counted string
}

// countedBy identifies what the dry run of a bulk action has counted. Other actions get "".
func countedBy(plan operate.Result) string {
	if plan.Until.IsZero() {
		return ""
	}
	return fmt.Sprintf("%d-%x", plan.Changed, plan.Selection)
}

func (c *console) confirm(a action) page {
	return func(r *http.Request) (view, error) {
		if !c.AllowActions {
			return view{}, errReadOnly
		}
		name, _, _ := r.BasicAuth()
		return c.plan(r.Context(), r, a, r.URL.Query(), operate.Request{By: cmp.Or(login(r), name, c.Operator)})
	}
}

// plan does a dry run, and asks for confirmation if the action would change something.
func (c *console) plan(ctx context.Context, r *http.Request, a action, query url.Values, request operate.Request) (view, error) {
	// Fix both bounds, so that later failures do not change the selection.
	filter, err := filterOf(query)
	if err == nil && !filter.Since.IsZero() {
		query.Set("since", filter.Since.UTC().Format(time.RFC3339Nano))
	}
	result, err := a.run(c.client, ctx, query, operate.Request{DryRun: true})
	if err != nil {
		return view{}, err
	}
	v := view{Title: opsformat.Outcome(a.kind, result, true), Result: result}
	if result.IfItFails {
		a.effect = "The handler is not stopped. If it succeeds, the skip has no effect. Otherwise no further attempt runs."
	}
	if result.Revision != "" {
		query.Set("revision", result.Revision)
	}
	if !result.Until.IsZero() {
		query.Set("until", result.Until.UTC().Format(time.RFC3339Nano))
		filter.Until = result.Until
		v.Summary, err = c.client.Summarize(ctx, filter)
	}
	counted := countedBy(result)
	if filter.State == operate.Retrying {
		// These leave the selection all the time, so no count would hold. The action omits those
		// that have run, failed again or been skipped since.
		counted = ""
	}
	if err == nil && result.Changed > 0 {
		v.Form = a.form(r, query, request, counted)
	}
	return v, err
}

func (a action) form(r *http.Request, query url.Values, request operate.Request, counted string) *form {
	return &form{
		Request: request, Address: "?" + query.Encode(), Button: capital(a.kind), Effect: a.effect,
		SignedIn: login(r) != "", ID: rand.Text(), Counted: counted,
	}
}

func (c *console) perform(a action) page {
	return func(r *http.Request) (view, error) {
		if !c.AllowActions {
			return view{}, errReadOnly
		}
		if err := r.ParseForm(); err != nil {
			return view{}, fmt.Errorf("%w: %w", operate.ErrInvalid, err)
		}
		return c.sent.once(r, func() (view, error) {
			// On a second click the browser abandons the first request, whose action must go on.
			ctx, cancel := context.WithCancel(context.WithoutCancel(r.Context()))
			defer cancel()
			// A deadline would replace the timeout that the driver gives each command.
			limit := time.AfterFunc(actionTimeout, cancel)
			defer limit.Stop()
			return c.apply(ctx, r, a)
		})
	}
}

const (
	noticeChanged = "This request has changed nothing, because the matches are no longer those that you confirmed. " +
		"The form may have been sent before, or another operator has acted."
	noticeUnknown = "The action may have taken effect, in whole or in part. It is safe to repeat."
)

func (c *console) apply(ctx context.Context, r *http.Request, a action) (view, error) {
	query, counted := r.URL.Query(), r.PostForm.Get("counted")
	request := operate.Request{By: cmp.Or(login(r), r.PostForm.Get("by")), Reason: r.PostForm.Get("reason")}
	if counted != "" {
		plan, err := a.run(c.client, ctx, query, operate.Request{DryRun: true})
		if err != nil {
			return view{Form: a.form(r, query, request, counted)}, err
		}
		if countedBy(plan) != counted {
			v, err := c.plan(ctx, r, a, query, request)
			v.Notice = noticeChanged
			return v, err
		}
	}
	result, err := a.run(c.client, ctx, query, request)
	switch status, _ := classify(err); {
	case status == http.StatusBadGateway:
		return view{Notice: noticeUnknown, Form: a.form(r, query, request, counted)}, err
	case status == http.StatusBadRequest:
		return view{Form: a.form(r, query, request, counted)}, err
	case status == http.StatusConflict:
		return c.askAgain(ctx, r, a, request), err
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

// askAgain is the page of a refusal, which must not lose the typed reason. It has a form for the
// target as it is now, if the action still applies or may soon.
func (c *console) askAgain(ctx context.Context, r *http.Request, a action, request operate.Request) view {
	query := r.URL.Query()
	query.Del("revision")
	query.Del("attempt")
	if v, err := c.plan(ctx, r, a, query, request); err == nil && v.Form != nil {
		v.Title = "" // the refusal's
		return v
	}
	if a.kind == "skip" {
		ref, _ := refOf(query)
		if d, err := c.client.Show(ctx, ref); err == nil && !hasEnded(d.State) {
			return view{Form: a.form(r, r.URL.Query(), request, "")}
		}
	}
	return view{Notice: "Your reason was not stored: " + request.Reason}
}
