package console

import (
	"bytes"
	"cmp"
	"errors"
	"html/template"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/opsformat"
)

// view is the data of a page. Each template uses its own part.
type view struct {
	template, redirect string

	Title        string
	AllowActions bool
	Refresh      bool
	Query        url.Values
	Notice       string
	Problem      string

	Topics  []operate.TopicStatus
	Filter  operate.Filter
	Page    operate.Page
	Summary operate.Summary
	Detail  operate.Detail
	Form    *form
	Result  operate.Result
}

// With links to a page with this page's parameters, some of them replaced.
func (v view) With(page string, pairs ...string) string {
	return address(page, maps.Clone(v.Query), pairs)
}

func link(page string, pairs ...string) string { return address(page, url.Values{}, pairs) }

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

// verbs lists the actions that a delivery's page offers.
func verbs(d operate.Detail) []string {
	switch {
	case d.State == operate.Failed:
		return []string{"retry", "dismiss"}
	case d.State.Retryable():
		return []string{"retry"}
	case d.DueAt.After(time.Now()):
		return []string{"retry", "skip"}
	case !d.DueAt.IsZero() || d.Head == d.EventID:
		return []string{"skip"}
	}
	return nil
}

var pages = template.Must(template.New("").Funcs(template.FuncMap{
	"link": link, "verbs": verbs, "counts": counts, "states": operate.States,
	"age": opsformat.Age, "count": opsformat.Count, "time": opsformat.Time, "json": opsformat.JSON,
	"shorten": opsformat.Shorten, "deliveries": opsformat.Deliveries,
	"latest": func(all []operate.Action) []operate.Action { return all[max(0, len(all)-1):] },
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
		v.Title, v.AllowActions, v.Query = cmp.Or(v.Title, title), c.AllowActions, r.URL.Query()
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
