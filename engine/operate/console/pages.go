package console

import (
	"cmp"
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

// headline counts the failures, and names each topic that is stuck or paused.
func headline(topics []operate.TopicStatus) string {
	failed := 0
	var parts []string
	for _, t := range topics {
		failed += t.Failed
		name := t.Topic + " in " + t.Group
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
	query := r.URL.Query()
	v = view{template: "list", Title: "Deliveries"}
	v.Filter, err = filterOf(query)
	if err == nil {
		v.Page, err = c.client.List(r.Context(), operate.Query{Filter: v.Filter, After: query.Get("after")})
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
	return view{template: "event", Title: "Event " + ref.EventID, Event: event}, nil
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
	v := view{template: "delivery", Title: "Event " + d.EventID, Detail: d, Refresh: nextLoad(r.URL.Query(), d)}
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

func scopeOf(query url.Values) operate.Scope {
	return operate.Scope{Group: query.Get("group"), Topic: query.Get("topic")}
}

func filterOf(query url.Values) (operate.Filter, error) {
	since, sinceErr := opsformat.ParseTime(query.Get("since"), time.Now())
	until, untilErr := opsformat.ParseTime(query.Get("until"), time.Now())
	return operate.Filter{
		Scope: scopeOf(query), State: cmp.Or(operate.State(query.Get("state")), operate.Failed),
		ErrorContains: query.Get("error"), ErrorKey: query.Get("like"), Since: since, Until: until,
	}, cmp.Or(sinceErr, untilErr)
}

func refOf(query url.Values) (operate.Ref, error) {
	attempt, err := strconv.Atoi(cmp.Or(query.Get("attempt"), "0"))
	if err != nil {
		err = fmt.Errorf("%w: attempt %q is not a number", operate.ErrInvalid, query.Get("attempt"))
	}
	event := strings.TrimSpace(query.Get("event"))
	return operate.Ref{Group: query.Get("group"), EventID: event, Attempt: attempt}, err
}
