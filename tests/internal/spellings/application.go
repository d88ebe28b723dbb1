package spellings

// The server and the flow of a draw.

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	mathrand "math/rand/v2"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// application is one form of a draw.
type application struct {
	Draw
	bug     bug
	isFixed bool
	advice
	// disk is that of one run.
	disk simtest.Disk
}

// keys has those of the user, of the thing and of the request, by their type.
var keys = map[string][3]string{
	textKeys:   {"ada", "c7", "order-17"},
	numberKeys: {"4711", "815", "90210"},
	uuidKeys:   {"3f2b8c1e-7a44-4d09-9b1d-5e6f70819a2b", "c91d04aa-16be-4f73-8c55-0d2e3f4a5b6c", "7d0c2f5e-93b1-4a68-b2c4-1f8e6a5d3c90"},
}

// enums has the fields that allow only one value.
var enums = map[string]string{"class": "economy", "currency": "eur"}

func (a application) service(w *simtest.World, store Store) servicetest.Service {
	connect := store(w)
	a.disk = w.Disk("api")
	api := func(ctx context.Context, p *simtest.Process) error {
		client, err := connect(p, a.Keys)
		if err != nil {
			return err
		}
		if s, ok := client.(SQL); ok && a.bug.stores == nil { // a bug of certain stores has its own SQL
			s.isMisnamed = a.Name == logName
			client = s
		}
		if a.bug.start != nil {
			if err := a.bug.start(client); err != nil {
				return err
			}
		}
		server := &http.Server{Handler: a.routes(client)}
		go server.ListenAndServe()
		a.pollUntil(ctx, client)
		return server.Shutdown(context.Background())
	}
	s := servicetest.Service{
		Funcs: map[string]func(context.Context, *simtest.Process) error{"api": api},
		Setup: func(_ context.Context, client *http.Client) error {
			return accepted(client.Post("http://api/setup", "", nil))
		},
		Flow:     a.flow,
		Recovery: 80 * time.Second, // MongoDB ends the transaction of a dead client after a minute
		Hosts:    []string{bank}, IdempotencyKeys: map[string]string{bank: keyHeader},
		ReadOnlyFailover: a.bug.keepsReaders,
		Ignore:           a.ignored,
		Caches:           a.caches,
	}
	if a.Refusal == byFinalConflict {
		s.Final = []int{http.StatusConflict}
	}
	if len(a.bug.events) > 0 { // another user's event would show the bug too
		s.Rivals = map[string]func(*http.Request){"POST /take": nil}
	}
	if a.bug.isUnordered {
		s.Flow = nil
		s.Rivals = nil
		s.Requests = a.requests()
		s.OrderIndependent = true
	}
	return s
}

func (a application) pollUntil(ctx context.Context, client Client) {
	for a.bug.poll != nil {
		select {
		case <-ctx.Done():
			return
		case <-time.After(20 * time.Second):
			a.bug.poll(&call{Client: client, isFixed: a.isFixed, thing: keys[a.Keys][1]})
		}
	}
	<-ctx.Done()
}

func accepted(answer *http.Response, err error) error {
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return errors.New(answer.Status)
	}
	return nil
}

func (a application) flow(ctx context.Context, client *http.Client) error {
	requests := a.requests()
	if a.bug.read != nil {
		read := []servicetest.Request{{Method: http.MethodGet, URL: "http://api/thing", Header: http.Header{}}}
		requests = slices.Concat(read, requests, read)
	}
	for _, asked := range requests {
		r, err := http.NewRequestWithContext(ctx, asked.Method, asked.URL, strings.NewReader(asked.Body))
		if err != nil {
			return err
		}
		r.Header = asked.Header
		if err := accepted(client.Do(r)); err != nil {
			return err
		}
	}
	return nil
}

func (a application) requests() (all []servicetest.Request) {
	for _, event := range a.bug.events {
		all = append(all, a.request(map[string]string{"event": event}))
	}
	if all == nil {
		return []servicetest.Request{a.request(map[string]string{})}
	}
	return all
}

func (a application) request(values map[string]string) servicetest.Request {
	values["user"] = keys[a.Keys][0]
	values[a.bug.thing] = keys[a.Keys][1]
	switch a.Fields {
	case anEnum:
		values["class"] = enums["class"]
	case manyFields:
		maps.Copy(values, enums)
		maps.Copy(values, map[string]string{"address": "Elm Street", "city": "Ghent", "email": "ada@mail.example", "remark": "by the window"})
	}
	query, kind, body := a.encode(values)
	header := http.Header{"Content-Type": {kind}}
	if a.bug.name == "broken-key" {
		header.Set(keyHeader, keys[a.Keys][2])
	}
	return servicetest.Request{Method: http.MethodPost, URL: "http://api/take?" + query, Header: header, Body: body}
}

var document = strings.Repeat("a line of the report\n", 20)

func (a application) encode(values map[string]string) (query, kind, body string) {
	form := url.Values{}
	object := map[string]json.RawMessage{}
	var buffer bytes.Buffer
	parts := multipart.NewWriter(&buffer)
	_ = parts.SetBoundary("between-the-parts") // a random one would depend on the run's other numbers
	if a.bug.isUpload {
		_ = parts.WriteField("document", document) // a buffer does not fail
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name]
		form.Set(name, value)
		_ = parts.WriteField(name, value) // a buffer does not fail
		object[name] = json.RawMessage(value)
		if !json.Valid(object[name]) { // it is no number
			object[name] = fmt.Appendf(nil, "%q", value)
		}
	}
	parts.Close()
	switch {
	case a.bug.isUpload && a.Body == inParts:
		return form.Encode(), parts.FormDataContentType(), buffer.String()
	case a.bug.isUpload:
		return form.Encode(), "text/plain", document
	case a.Body == inQuery:
		return form.Encode(), "text/plain", ""
	case a.Body == inForm:
		return "", "application/x-www-form-urlencoded", form.Encode()
	case a.Body == inParts:
		return "", parts.FormDataContentType(), buffer.String()
	}
	return "", "application/json", jsonOf(object)
}

func jsonOf[V string | json.RawMessage](object map[string]V) string {
	text, _ := json.Marshal(object) // its values are valid
	return string(text)
}

func (a application) decode(r *http.Request) (map[string]string, error) {
	values := map[string]string{}
	if a.bug.isUpload {
		for name := range r.URL.Query() {
			values[name] = r.URL.Query().Get(name)
		}
		return values, nil
	}
	if a.Body == inJSON {
		var object map[string]json.RawMessage
		err := json.NewDecoder(r.Body).Decode(&object)
		for name, value := range object {
			values[name] = strings.Trim(string(value), `"`)
		}
		return values, err
	}
	if err := r.ParseForm(); err != nil { // ErrNotMultipart would hide that a form is cut short
		return nil, err
	}
	if err := r.ParseMultipartForm(1 << 16); err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return nil, err
	}
	for name := range r.Form {
		values[name] = r.Form.Get(name)
	}
	return values, nil
}

func (a application) routes(client Client) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /pages/{page}", func(out http.ResponseWriter, r *http.Request) { io.WriteString(out, r.PathValue("page")) })
	mux.HandleFunc("POST /setup", func(out http.ResponseWriter, _ *http.Request) {
		if err := a.setUp(client, out); err != nil {
			out.WriteHeader(http.StatusInternalServerError)
		}
	})
	mux.HandleFunc("GET /thing", func(out http.ResponseWriter, _ *http.Request) {
		value, err := a.bug.read(&call{Client: client, draw: a.Draw, thing: keys[a.Keys][1]})
		if err != nil {
			out.WriteHeader(http.StatusInternalServerError)
		}
		io.WriteString(out, jsonOf(map[string]string{"value": value}))
	})
	var requests atomic.Int64
	mux.HandleFunc("POST /take", func(out http.ResponseWriter, r *http.Request) {
		began := time.Now()
		requests.Add(1)
		err := a.serve(client, out, r)
		if err != nil && !errors.Is(err, errRefused) {
			if a.isFixed && a.bug.keepsReaders {
				closeReaders(client, err)
			}
			out.WriteHeader(http.StatusInternalServerError)
			return
		}
		a.answer(out, r, err == nil, time.Since(began), requests.Load())
	})
	return mux
}

func (a application) setUp(client Client, out http.ResponseWriter) error {
	session := "guest"
	if a.Login == withCookie {
		session = rand.Text()
		http.SetCookie(out, &http.Cookie{Name: "session", Value: session})
	}
	writes := []Write{{Table: Sessions, Key: session, Value: time.Now().Format(time.RFC3339Nano)}}
	if a.bug.stock != "" {
		writes = append(writes, Write{Table: Things, Key: keys[a.Keys][1], Value: a.bug.stock})
	}
	if store, ok := client.(Expiring); ok && a.bug.hasTokens && a.Login == withCookie { // another user has logged in
		if err := store.Keep(Tokens, rand.Text(), "bob", a.ttl()); err != nil {
			return err
		}
	}
	if a.bug.read != nil && a.Fill != onMiss {
		if err := client.(Expiring).Keep(Cache, keys[a.Keys][1], a.bug.stock, a.ttl()); err != nil {
			return err
		}
	}
	_, err := client.Commit(writes...)
	return err
}

func (a application) serve(client Client, out http.ResponseWriter, r *http.Request) error {
	values, err := a.decode(r)
	if err != nil {
		return err
	}
	session := "guest"
	if cookie, err := r.Cookie("session"); err == nil {
		session = cookie.Value
	}
	switch a.Extra {
	case sessionRow:
		_, err = client.Commit(Write{Table: Sessions, Key: session, Value: time.Now().Format(time.RFC3339Nano)})
	case auditRow:
		_, err = client.Commit(Write{Table: Audit, Value: jsonOf(map[string]string{"user": values["user"], "path": r.URL.Path})})
	case tryCounter:
		err = client.Raise(r.URL.Path)
	case clientAddress:
		values["peer"] = r.RemoteAddr
	}
	if err != nil {
		return err
	}
	for name, allowed := range enums {
		if value, isSent := values[name]; isSent && value != allowed {
			return errRefused
		}
	}
	return a.bug.serve(&call{client, a.Draw, r, out, a.disk, a.isFixed, values["user"], values[a.bug.thing], values["event"], jsonOf(values)})
}

func (a application) answer(out http.ResponseWriter, r *http.Request, isAccepted bool, took time.Duration, requests int64) {
	result := "thanks"
	if !isAccepted {
		result = "sorry"
	}
	object := map[string]string{"result": result}
	page := "<h1>" + result + "</h1>"
	if a.Extra == varyingAnswer {
		object["trace"] = rand.Text()[:10+mathrand.IntN(16)]
		object["took"] = took.Truncate(time.Millisecond).String()
		object["micros"] = fmt.Sprint(took.Microseconds())
		object["millis"] = fmt.Sprint(took.Seconds() * 1000)
		object["requests"] = fmt.Sprint(requests)
		object["remaining"] = fmt.Sprint(1000 - requests)
		page += fmt.Sprintf("<footer>trace %s took %s</footer>", object["trace"], object["took"])
	}
	switch {
	case a.Refusal == byRedirect:
		http.Redirect(out, r, "/pages/"+result, http.StatusSeeOther)
	case a.Refusal == byPage:
		io.WriteString(out, page)
	case isAccepted, a.Refusal == byErrorIn200:
		io.WriteString(out, jsonOf(object))
	case a.Refusal == byStatus:
		http.Error(out, jsonOf(object), http.StatusUnprocessableEntity)
	default:
		http.Error(out, jsonOf(object), http.StatusConflict)
	}
}
