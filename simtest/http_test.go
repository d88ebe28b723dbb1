package simtest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestAHandlerSeesWhatARealServerShows(t *testing.T) {
	recording := func(seen *[]string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			*seen = append(*seen, fmt.Sprintln(r.Proto, r.Host, r.URL, r.RequestURI, r.TLS != nil, r.ContentLength, body))
			if r.URL.Path == "/" {
				http.Redirect(w, r, "/a%2Fb?c=d", http.StatusTemporaryRedirect)
			}
		})
	}
	var want, got []string
	server := httptest.NewTLSServer(recording(&want))
	defer server.Close()
	post := func(client *http.Client) error {
		response, err := client.Post(server.URL+"#fragment", "text/plain", strings.NewReader("x"))
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	if err := post(server.Client()); err != nil {
		t.Fatal(err)
	}
	_, err := Explore(Options{Plan: "\n"}, func(w *World) {
		w.Serve("127.0.0.1", recording(&got))
		w.Go("a", func(_ context.Context, p *Process) error { return post(p.HTTPClient()) })
	})
	if err != nil || len(want) != 2 || !slices.Equal(got, want) {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
}
