package httpidem_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"net/textproto"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/httpidem"
)

// edgeCases are handler behaviors that middleware often breaks. Each reports what it observes.
var edgeCases = map[string]func(w http.ResponseWriter, observe func(...any)){
	"nothing": func(http.ResponseWriter, func(...any)) {},
	"a flush before anything else": func(w http.ResponseWriter, observe func(...any)) {
		w.Header().Set("Content-Type", "text/plain") // there is no body yet to sniff
		observe(http.NewResponseController(w).Flush())
		w.Header().Set("X-Late", "1")
		observe(io.WriteString(w, "x"))
	},
	"an empty write before anything else": func(w http.ResponseWriter, observe func(...any)) {
		observe(w.Write(nil))
		w.Header().Set("X-Late", "1")
		observe(io.WriteString(w, "<html>"))
	},
	"headers of all kinds": func(w http.ResponseWriter, _ func(...any)) {
		w.Header()["x-lower"] = []string{"1", "2"}
		w.Header()["Content-Type"] = nil
		w.Header().Set("X-Changed", "before")
		w.WriteHeader(http.StatusAccepted)
		w.Header().Set("X-Changed", "after")
		_, _ = io.WriteString(w, "<html>")
	},
	"hints": func(w http.ResponseWriter, _ func(...any)) {
		w.WriteHeader(http.StatusContinue)
		w.Header().Set("Link", "</style.css>; rel=preload")
		w.WriteHeader(http.StatusEarlyHints)
		w.Header().Del("Link")
		w.WriteHeader(199)
		w.WriteHeader(http.StatusCreated)
	},
	"impossible statuses": func(w http.ResponseWriter, observe func(...any)) {
		for _, status := range []int{0, 99, 1000, 999} {
			func() {
				defer func() { observe(recover()) }()
				w.WriteHeader(status)
			}()
		}
	},
	"a body where none may be": func(w http.ResponseWriter, observe func(...any)) {
		w.WriteHeader(http.StatusNoContent)
		observe(io.WriteString(w, "x"))
	},
	"a body of what is not modified": func(w http.ResponseWriter, observe func(...any)) {
		w.Header().Set("Content-Length", "5")
		w.WriteHeader(http.StatusNotModified)
		observe(io.WriteString(w, "x"))
	},
	"more than was declared":     declared("5", "hello", " world"),
	"more than nothing":          declared("0", "", "x"),
	"less than was declared":     declared("5", "he", "ll"),
	"a length that is no length": declared("five", "he", "llo"),
	"much": func(w http.ResponseWriter, observe func(...any)) {
		for range 3 {
			observe(io.WriteString(w, strings.Repeat("x", 100<<10)))
		}
	},
	"trailers": func(w http.ResponseWriter, observe func(...any)) {
		w.Header().Set("Trailer", "Sum")
		observe(io.WriteString(w, "x"))
		observe(http.NewResponseController(w).Flush())
		w.Header().Set("Sum", "1")
		w.Header().Set(http.TrailerPrefix+"Surprise", "2")
	},
	"what only the server's writer can do": func(w http.ResponseWriter, observe func(...any)) {
		controller := http.NewResponseController(w)
		observe(controller.SetReadDeadline(time.Time{}), controller.SetWriteDeadline(time.Time{}))
	},
}

// declared returns a handler that writes texts under the given Content-Length.
func declared(length string, texts ...string) func(w http.ResponseWriter, observe func(...any)) {
	return func(w http.ResponseWriter, observe func(...any)) {
		w.Header().Set("Content-Length", length)
		for _, text := range texts {
			observe(io.WriteString(w, text))
		}
	}
}

func TestMiddlewareIsTransparent(t *testing.T) {
	for name, edgeCase := range edgeCases {
		t.Run(name, func(t *testing.T) {
			ended := make(chan string, 1)
			handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				observed := ""
				edgeCase(w, func(what ...any) { observed += fmt.Sprintln(what...) })
				ended <- observed
			})
			s := serve(t, httpidem.Options{}, handler)
			exchange := func() string {
				hints := ""
				a := s.do(func(r *http.Request) {
					*r = *r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
						Got1xxResponse: func(status int, header textproto.MIMEHeader) error {
							hints += fmt.Sprintln(status, header)
							return nil
						},
					}))
				})
				a.header.Del("Date")
				a.header.Del("Content-Length") // the server adds it to fully buffered responses
				return fmt.Sprintf("%s%d %v %q %v %v\n%s", hints, a.status, a.header, a.body, a.err, a.trailer, <-ended)
			}
			mounted := exchange()
			plain := httptest.NewServer(handler)
			defer plain.Close()
			s.url = plain.URL
			if unmounted := exchange(); mounted != unmounted {
				t.Errorf("mounted:\n%.500s\nunmounted:\n%.500s", mounted, unmounted)
			}
		})
	}
}
