package console

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"html/template"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

// view is the data of a page. Each template uses its own part.
type view struct {
	template, redirect string

	Title        string
	AllowActions bool
	Refresh      string     // the address to load next, if any
	Self         string     // the page's name in links
	Query        url.Values // the request's, unless the page has corrected it
	Notice       string
	Problem      string

	Topics  []operate.TopicStatus
	Filter  operate.Filter
	Page    operate.Page
	Summary operate.Summary
	Detail  operate.Detail
	Cause   operate.Cause // why the topic of Detail stands still
	Stuck   string        // that in words
	EventID string
	Event   *operate.Event // nil if it has expired
	Offers  offers
	Form    *form
	Result  operate.Result
}

// shownErrors is how many groups of errors a page lists.
const shownErrors = 10

// shownPayload is how many characters of a payload or of headers an event's page has.
const shownPayload = 100_000

// Errors returns the most frequent groups.
func (v view) Errors() []operate.ErrorGroup {
	return v.Summary.Errors[:min(len(v.Summary.Errors), shownErrors)]
}

// OtherErrors describes the groups that Errors leaves out, or is empty.
func (v view) OtherErrors() string {
	others, deliveries := v.Summary.Errors[len(v.Errors()):], 0
	for _, group := range others {
		deliveries += group.Count
	}
	switch len(others) {
	case 0:
		return ""
	case 1:
		return "1 more row is left out, with " + opsformat.Deliveries(deliveries) + "."
	}
	return fmt.Sprintf("%d more rows are left out, with %s.", len(others), opsformat.Deliveries(deliveries))
}

// Messages returns the exact messages of a confirmation, unless its rows of errors show them all.
func (v view) Messages() []operate.ErrorGroup {
	for _, message := range v.Summary.Messages {
		isRow := func(row operate.ErrorGroup) bool { return row.Code == message.Code && row.Message == message.Message }
		if !slices.ContainsFunc(v.Errors(), isRow) {
			return v.Summary.Messages
		}
	}
	return nil
}

// OtherMessages counts the deliveries whose messages the summary leaves out.
func (v view) OtherMessages() (n int) {
	for _, row := range v.Summary.Errors {
		n += row.Count
	}
	for _, message := range v.Summary.Messages {
		n -= message.Count
	}
	return n
}

// With links to a page with this page's parameters, some of them replaced.
func (v view) With(page string, pairs ...string) string {
	return address(page, maps.Clone(v.Query), pairs)
}

func link(page string, pairs ...string) string { return address(page, url.Values{}, pairs) }

// keyList links to the deliveries of one ordering key, which may be the empty one.
func keyList(scope operate.Scope, key string, state operate.State) string {
	pairs := []string{"group", scope.Group, "topic", scope.Topic, "state", string(state), "key", key}
	if key == "" {
		pairs = append(pairs, "nokey", "1")
	}
	return link("list", pairs...)
}

// holdup is why a topic's events wait, and the event at which they do.
type holdup struct{ Text, EventID string }

func holdupOf(t operate.TopicStatus) (h holdup) {
	h.Text, h.EventID = opsformat.Holdup(t)
	return h
}

// troubleLink leads from a topic's line of trouble to what has caused it. If that is no event and
// no list, it leads to the topic's row, which has the anchor.
func troubleLink(t operate.TopicStatus, anchor string) string {
	list := func(state operate.State) string {
		return link("list", "group", t.Group, "topic", t.Topic, "state", string(state))
	}
	_, event := opsformat.Holdup(t)
	switch {
	case t.Group == "", t.Paused, t.Cause == operate.NoReplica, t.Cause == operate.NoWorker:
	case t.Cause == operate.HeldKey, t.Cause == "" && t.HeldKeyCount > 0:
		return list(operate.Failed)
	case event != "":
		return link("delivery", "group", t.Group, "event", event)
	case t.Abandoned > 0:
		return list(operate.Abandoned)
	case t.Retrying > 0:
		return list(operate.Retrying)
	case t.Failed > 0:
		return list(operate.Failed)
	}
	return "#" + anchor
}

func address(page string, query url.Values, pairs []string) string {
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] == "" {
			query.Del(pair[0])
		} else {
			query.Set(pair[0], pair[1])
		}
	}
	return page + "?" + query.Encode()
}

// count is a cell of the overview.
type count struct {
	State operate.State
	N     int
}

func counts(t operate.TopicStatus) []count {
	return []count{
		{operate.Queued, t.Queued}, {operate.Running, t.Running}, {operate.Abandoned, t.Abandoned},
		{operate.Retrying, t.Retrying}, {operate.Failed, t.Failed}, {operate.Skipped, t.Skipped},
	}
}

var pages = template.Must(template.New("").Funcs(template.FuncMap{
	"link": link, "contains": strings.Contains, "counts": counts, "states": operate.States,
	"age": opsformat.Age, "count": opsformat.Count, "time": opsformat.Time, "json": opsformat.JSON,
	"shorten": opsformat.Shorten, "deliveries": opsformat.Deliveries,
	"trouble": opsformat.Trouble, "topicName": opsformat.TopicName, "holdup": holdupOf, "ended": hasEnded,
	"skipRequest": opsformat.SkipRequest, "troubleLink": troubleLink,
	"heldKeys": opsformat.HeldKeys, "keyList": keyList, "keysOf": keysOf,
	"keyName":      func(key string) string { return cmp.Or(key, opsformat.NoKey) },
	"holdsKey":     func() string { return opsformat.HoldsKey },
	"startReplica": func() string { return opsformat.StartReplica },
	"cut":          func(text string) string { return opsformat.Shorten(shownPayload, text) },
	"noDelivery":   func() string { return opsformat.NoDelivery },
	"latest":       func(all []operate.Action) []operate.Action { return all[max(0, len(all)-1):] },
}).ParseFS(files, "pages.html"))

// page builds a view. With an error, a view that names its template is shown under the message.
type page func(*http.Request) (view, error)

func (c *console) serve(build page) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := build(r)
		if v.redirect != "" {
			w.Header().Set("Location", v.redirect) // http.Redirect would drop the mount path
			w.WriteHeader(http.StatusSeeOther)
			return
		}
		status, title := classify(err)
		if err != nil {
			v.Problem = redact.Text(err.Error())
		}
		v.Title, v.AllowActions, v.Self = cmp.Or(v.Title, title), c.AllowActions, path.Base(r.URL.Path)
		if v.Query == nil {
			v.Query = r.URL.Query()
		}
		var body bytes.Buffer
		if err := pages.ExecuteTemplate(&body, cmp.Or(v.template, "result"), v); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.WriteHeader(status)
		// Stored text must not reorder what surrounds it. The templates have no such marks.
		_, _ = io.WriteString(w, opsformat.EscapeBidi(body.String())) // fails only if the client has left
	}
}

func classify(err error) (status int, title string) {
	switch {
	case err == nil:
		return http.StatusOK, ""
	case errors.Is(err, errReadOnly):
		return http.StatusForbidden, "This console is read-only"
	case errors.Is(err, operate.ErrInvalid):
		return http.StatusBadRequest, "Invalid request"
	case errors.Is(err, operate.ErrNotFound):
		return http.StatusNotFound, "Not found"
	case errors.Is(err, operate.ErrRefused):
		return http.StatusConflict, "Nothing was changed"
	}
	return http.StatusBadGateway, "Database error"
}
