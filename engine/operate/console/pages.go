package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

func (c *console) overview(r *http.Request) (view, error) {
	topics, err := c.client.Overview(r.Context(), operate.Scope{})
	if err != nil {
		return view{}, err
	}
	return view{template: "overview", Title: headline(topics), Topics: topics}, nil
}

// headline counts the failures, or else the troubled topics. A line for each of those follows it.
func headline(topics []operate.TopicStatus) string {
	failed, troubled := 0, 0
	for _, t := range topics {
		failed += t.Failed
		if opsformat.Trouble(t) != "" {
			troubled++
		}
	}
	switch {
	case failed >= operate.MaxCount:
		return "At least " + opsformat.Deliveries(failed) + " failed"
	case failed > 0:
		return opsformat.Deliveries(failed) + " failed"
	case troubled == 1:
		return "1 topic needs attention"
	case troubled > 1:
		return fmt.Sprint(troubled, " topics need attention")
	}
	return "No failed deliveries"
}

func (c *console) list(r *http.Request) (v view, err error) {
	v = view{template: "list", Title: "Deliveries", Query: r.URL.Query()}
	trim(v.Query, "state", "error")
	v.Notice = dropUnsuitable(v.Query)
	if !slices.Contains(keysOf(v.Query), "") {
		v.Query.Del("nokey")
	}
	v.Filter, v.Page, err = c.readPage(r.Context(), v.Query)
	// The name of a group or a topic may end in a space, so it is first tried as it was typed.
	if errors.Is(err, operate.ErrNotFound) && trim(v.Query, "group", "topic") {
		v.Filter, v.Page, err = c.readPage(r.Context(), v.Query)
	}
	if err == nil {
		v.Title = capital(string(v.Filter.State)) + " deliveries"
		v.Summary, err = c.client.Summarize(r.Context(), v.Filter)
	}
	if err == nil && c.AllowActions {
		v.Offers, err = c.offersOfList(r.Context(), v.Filter, v.Summary)
	}
	return v, err
}

// readPage also corrects the query's keys, so that the page's links have them as they are stored.
func (c *console) readPage(ctx context.Context, query url.Values) (operate.Filter, operate.Page, error) {
	for i, typed := range query["key"] {
		key, err := opsformat.ResolveKey(ctx, c.client, scopeOf(query), typed)
		if err != nil {
			filter, _ := filterOf(query) // for the form
			return filter, operate.Page{}, err
		}
		query["key"][i] = key
	}
	filter, err := filterOf(query)
	if err != nil {
		return filter, operate.Page{}, err
	}
	found, err := c.client.List(ctx, operate.Query{Filter: filter, After: query.Get("after")})
	return filter, found, err
}

// payload shows the whole payload and headers of an event, which its page may have cut.
func (c *console) payload(r *http.Request) (view, error) {
	ref, _ := refOf(r.URL.Query())
	event, err := c.client.Event(r.Context(), ref.EventID)
	if err != nil {
		return view{}, err
	}
	return view{template: "whole", Title: "Payload of event " + ref.EventID, EventID: ref.EventID, Event: event}, nil
}

func capital(word string) string { return strings.ToUpper(word[:1]) + word[1:] }

// lookUp shows an event's delivery, or else the event alone.
func (c *console) lookUp(r *http.Request) (view, error) {
	v, err := c.delivery(r)
	if !errors.Is(err, operate.ErrNotFound) || r.URL.Query().Get("group") != "" {
		return v, err
	}
	ref, _ := refOf(r.URL.Query())
	event, err := c.client.Event(r.Context(), ref.EventID)
	if err != nil {
		return view{}, err
	}
	return view{template: "event", Title: "Event " + ref.EventID, EventID: ref.EventID, Event: event}, nil
}

func (c *console) delivery(r *http.Request) (view, error) {
	ref, err := refOf(r.URL.Query())
	if err != nil {
		return view{}, err
	}
	if ref.Group == "" {
		found, err := c.client.Find(r.Context(), ref.EventID)
		if err != nil {
			return view{}, err
		}
		if len(found) > 1 {
			title := fmt.Sprintf("%d groups have this event", len(found))
			return view{template: "found", Title: title, Page: operate.Page{Deliveries: found}}, nil
		}
	}
	d, err := c.client.Show(r.Context(), ref)
	if err != nil {
		return view{}, err
	}
	v := view{
		template: "delivery", Title: "Event " + d.EventID, Detail: d, EventID: d.EventID, Event: d.Event,
		Refresh: nextLoad(r.URL.Query(), d),
	}
	v.Cause, v.Stuck, err = c.client.Standstill(r.Context(), d.Scope)
	// Without a replica, an event that waits needs no action of its own.
	if err == nil && c.AllowActions && (v.Cause != operate.NoReplica || hasEnded(d.State)) {
		v.Offers, err = c.offersOfDelivery(r.Context(), d)
	}
	return v, err
}

func hasEnded(state operate.State) bool { return state.Retryable() || state == operate.Succeeded }

const (
	// maxLoads limits the loads of a page that follows a delivery. They are two seconds apart.
	maxLoads = 15
	// soon is how far off an attempt may be, for a page to wait for it.
	soon = 10 * time.Second
)

// nextLoad returns the address of the page's reload, or "" if no change is near.
func nextLoad(query url.Values, d operate.Detail) string {
	loads, _ := strconv.Atoi(query.Get("follow"))
	if loads < 1 || loads >= maxLoads || hasEnded(d.State) || d.Paused || time.Until(d.DueAt) > soon {
		return ""
	}
	return address("delivery", query, []string{"follow", strconv.Itoa(loads + 1)})
}
