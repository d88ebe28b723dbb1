package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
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

// headline counts the failures, and names each topic that is retrying, stuck or paused.
func headline(topics []operate.TopicStatus) string {
	failed := 0
	var parts []string
	for _, t := range topics {
		failed += t.Failed
		name := opsformat.TopicName(t.Scope)
		switch {
		case t.Retrying == 0:
		case !t.Blocked():
			parts = append(parts, name+" "+opsformat.Retrying(t.Retrying))
		case t.Stuck == "":
			parts = append(parts, name+" is blocked by a retrying delivery")
		}
		if t.Stuck != "" {
			parts = append(parts, name+" "+t.Stuck)
		}
		if t.Paused {
			parts = append(parts, name+" is paused")
		}
	}
	title := opsformat.Deliveries(failed) + " failed"
	if failed == 0 {
		title = "No failed deliveries"
	} else if failed >= operate.MaxCount {
		title = "At least " + title
	}
	return strings.Join(append([]string{title}, parts...), "; ")
}

func (c *console) list(r *http.Request) (v view, err error) {
	v = view{template: "list", Title: "Deliveries", Query: r.URL.Query()}
	trim(v.Query, "state", "error")
	v.Notice = dropUnsuitable(v.Query)
	v.Filter, v.Page, err = c.readPage(r.Context(), v.Query)
	// The name of a group or a topic may end in a space, so it is first tried as it was typed.
	if errors.Is(err, operate.ErrNotFound) && trim(v.Query, "group", "topic") {
		v.Filter, v.Page, err = c.readPage(r.Context(), v.Query)
	}
	// So may a key, which is unknown if nothing matches.
	if err == nil && len(v.Page.Deliveries) == 0 && !v.Query.Has("after") && trim(v.Query, "key") {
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

func (c *console) readPage(ctx context.Context, query url.Values) (operate.Filter, operate.Page, error) {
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
	if c.AllowActions {
		v.Offers, err = c.offersOfDelivery(r.Context(), d)
	}
	return v, err
}

const (
	// maxLoads limits the loads of a page that follows a delivery. They are two seconds apart.
	maxLoads = 15
	// soon is how far off an attempt may be, for a page to wait for it.
	soon = 10 * time.Second
)

// nextLoad returns the address of the page's reload, or "" if no change is near.
func nextLoad(query url.Values, d operate.Detail) string {
	loads, _ := strconv.Atoi(query.Get("follow"))
	ended := d.State.Retryable() || d.State == operate.Succeeded
	if loads < 1 || loads >= maxLoads || ended || d.Paused || time.Until(d.DueAt) > soon {
		return ""
	}
	return address("delivery", query, []string{"follow", strconv.Itoa(loads + 1)})
}
