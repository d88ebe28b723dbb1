package console_test

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/operate/console"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

const token = "0123456789abcdef"

func anyone(*http.Request) (string, bool) { return "oncall", true }

func start(t *testing.T) *outage.Shop {
	shop, err := outage.Start(t.Context(), mongostore.New(testmongo.Database(t, mongotest.Start(t))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = shop.Close() })
	return shop
}

// exchange is a request, made in memory, and what the response must have.
type exchange struct {
	options      console.Options
	path, form   string // with a form, it is a POST
	host, remote string
	header       string
	status       int
	text         string
}

func (x exchange) check(t *testing.T, shop *outage.Shop) {
	t.Helper()
	if x.options.Token == "" && x.options.Authenticate == nil {
		x.options.Authenticate = anyone
	}
	handler, err := console.New(shop.Client, x.options)
	if err != nil {
		t.Fatal(err)
	}
	r := httptest.NewRequest(http.MethodGet, "/"+x.path, strings.NewReader(x.form))
	r.Host, r.RemoteAddr = cmp.Or(x.host, "localhost:8390"), cmp.Or(x.remote, "[::1]:4000")
	if x.form != "" {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if name, value, ok := strings.Cut(x.header, ": "); ok {
		r.Header.Set(name, value)
	}
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	if w.Code != x.status || !strings.Contains(w.Body.String(), x.text) {
		t.Errorf("%+v: got %d\n%s", x, w.Code, w.Body)
	}
	if !strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "default-src 'none'") {
		t.Errorf("%+v: headers %v", x, w.Header())
	}
}

func TestAccess(t *testing.T) {
	shop := start(t)
	open := console.Options{AllowActions: true}
	locked := console.Options{AllowActions: true, Token: token, Hosts: []string{"queue.test"}}
	const form, far, bearer = "by=a&reason=b", "192.0.2.1:4000", "Authorization: Bearer " + token
	basic := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("oncall:"+token))
	for _, x := range []exchange{
		{status: 200, text: "read-only"},
		{host: "other.test", status: 403},
		{options: locked, status: 401, text: "FENCEPOST_CONSOLE_TOKEN"}, // on loopback too
		{path: "retry-all", form: form, status: 403, text: "--allow-actions"},
		{options: open, path: "retry-all?" + form, status: 200, text: "would retry 7"},
		{options: open, path: "retry-all", form: form, header: "Origin: http://localhost:1", status: 403},
		{options: open, path: "retry-all", form: form, header: "Sec-Fetch-Site: cross-site", status: 403},
		{options: locked, path: "retry-all", form: form, status: 401},
		{options: locked, header: bearer + "0", status: 401},
		{options: locked, header: bearer, host: "other.test", status: 403},
		{options: locked, header: bearer, host: "Queue.test:443", remote: far, status: 200},
		{options: locked, header: basic, path: "retry-all", status: 200, text: `value="oncall"`},
		{options: console.Options{Authenticate: func(*http.Request) (string, bool) { return "", false }}, status: 403},
		{status: 200, text: "<h1>8 deliveries failed</h1>"}, // none of the above has acted
		{status: 200, text: shop.Entries[0] + `&amp;group=billing">ledger.entry in billing <b>is blocked by a retry</b></a></li>`},
	} {
		x.check(t, shop)
	}
	for _, o := range []console.Options{{}, {Token: "short"}, {Hosts: []string{"queue.test"}}} {
		if _, err := console.New(shop.Client, o); !errors.Is(err, operate.ErrInvalid) {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

func TestPagesAndActions(t *testing.T) {
	shop := start(t)
	order, head := "?event="+shop.Orders[0], "?event="+shop.Entries[0]
	const form, topic = "by=other&reason=<i>why%E2%80%AE", "?group=mail&topic=order.placed"
	for _, x := range []exchange{
		{path: "list", status: 200, text: "&lt;h1&gt;503"},
		{path: "list", status: 200, text: "Matches: <b>8</b>"},
		{path: "list", status: 200, text: "handler_error: charging order …: "},
		{path: "list?error=1042", status: 200, text: "Matches: <b>1</b>"},
		{path: "list?state=<i>", status: 400, text: "&lt;i&gt;"},
		{path: "list?since=yesterday", status: 400, text: "90m"},
		{path: "list?since=7d+", status: 200, text: "Matches: <b>8</b>"},
		{path: "list?since=999999999d", status: 400, text: "7d"},
		{path: "list?state=failed+&group=billing+&topic=order.placed+&error=1042+", status: 200, text: "Matches: <b>1</b>"},
		{path: "list?group=biling+", status: 404, text: "biling"},
		{path: "list?state=queued&error=503&like=a&since=1h", status: 200, text: "by error and time was dropped"},
		{path: "list?state=succeeded&error=503&since=1h", status: 200, text: "Matches: <b>6</b>"},
		{path: "retry-all?state=queued&error=503", status: 400, text: "searched by error"},
		{path: "payload?event=x", status: 404},
		{status: 200, text: `href="list?state=dismissed"`},
		{path: "list?after=x", status: 400, text: "page token"},
		{path: "delivery?event=x", status: 404, text: "UUIDs of 36 characters"},
		{path: "delivery?event=" + strings.ToUpper(shop.Entries[0]), status: 200, text: "Event " + shop.Entries[0]},
		{path: "delivery" + order, status: 200, text: "2 groups"},
		{path: "delivery" + head, status: 200, text: "&lt;b&gt;behind"},
		{path: "retry" + order + "&group=mail", status: 409, text: "at-most-once"},
		{path: "delivery" + head, status: 200, text: ">retry…</a>"},
		{path: "delivery" + head, status: 200, text: ">skip…</a>"},
		{path: "skip" + head, form: "reason=+", status: 400, text: "reason is required"},
		{path: "skip" + head, form: form, status: 303},
		{path: "skip" + head, form: form, status: 200, text: "already skipped"},
		{path: "delivery" + head, status: 200, text: `skipped by oncall: &lt;i&gt;why\u202e`},
		{path: "pause" + topic, form: form, status: 303},
		{status: 200, text: "By oncall"},
		{path: "resume" + topic, form: form, status: 303},
		{path: "retry-all", status: 200, text: `action="?until=`},
		{path: "retry-all", form: form, status: 200, text: "Retried 7 deliveries"},
		{path: "delivery" + order + "&group=mail", status: 200, text: ">dismiss…</a>"},
		{path: "dismiss-all?group=mail", status: 200, text: "would dismiss 1"},
		{path: "dismiss" + order + "&group=mail", form: form, status: 303},
		{path: "list?state=dismissed", status: 200, text: "Matches: <b>1</b>"},
	} {
		x.options.AllowActions = true
		x.options.Authenticate = func(*http.Request) (string, bool) { return "oncall", true }
		x.check(t, shop)
	}
}
