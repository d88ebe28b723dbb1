package console

import (
	"cmp"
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

func headline(topics []operate.TopicStatus) string {
	var failed, blocked, paused int
	for _, t := range topics {
		failed += t.Failed
		if t.Paused {
			paused++
		} else if t.Blocked() {
			blocked++
		}
	}
	title := opsformat.Deliveries(failed) + " failed"
	if failed == 0 {
		title = "No failed deliveries"
	} else if failed >= operate.MaxCount {
		title = "At least " + title
	}
	return title + topicsThatAre("blocked", blocked) + topicsThatAre("paused", paused)
}

func topicsThatAre(what string, n int) string {
	switch n {
	case 0:
		return ""
	case 1:
		return ", 1 topic is " + what
	}
	return fmt.Sprintf(", %d topics are %s", n, what)
}

const shownErrors = 10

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
		v.Summary.Errors = v.Summary.Errors[:min(len(v.Summary.Errors), shownErrors)]
	}
	return v, err
}

func capital(word string) string { return strings.ToUpper(word[:1]) + word[1:] }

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
	ended := d.State.Retryable() || d.State == operate.Succeeded
	follow := r.URL.Query().Has("follow") && !ended && !d.Paused
	return view{template: "delivery", Title: "Event " + d.EventID, Detail: d, Refresh: follow}, nil
}

func scopeOf(query url.Values) operate.Scope {
	return operate.Scope{Group: query.Get("group"), Topic: query.Get("topic")}
}

func filterOf(query url.Values) (operate.Filter, error) {
	since, sinceErr := opsformat.ParseTime(query.Get("since"), time.Now())
	until, untilErr := opsformat.ParseTime(query.Get("until"), time.Now())
	return operate.Filter{
		Scope: scopeOf(query), State: cmp.Or(operate.State(query.Get("state")), operate.Failed),
		ErrorContains: query.Get("error"), Since: since, Until: until,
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
