// Package console serves package operate as web pages, without JavaScript.
//
// All links are relative, so it can be mounted under any path that ends in a slash:
//
//	mux.Handle("/queue/", http.StripPrefix("/queue", handler))
package console

import (
	"embed"
	"fmt"
	"net/http"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

// Options configure a console. They must have a Token or Authenticate, since even on loopback a
// request can come from anyone, through a proxy.
type Options struct {
	// AllowActions enables retry, dismiss, skip, pause and resume.
	AllowActions bool
	// Token has at least 16 characters. Every request must carry it as a bearer token or as the
	// password of HTTP Basic authentication.
	Token string
	// Authenticate replaces Token in an application that has its own login. The name that it
	// returns is recorded with actions.
	Authenticate func(*http.Request) (name string, ok bool)
	// Hosts are the DNS names under which it is reached, besides localhost.
	Hosts []string
	// Operator is the name that forms suggest.
	Operator string
}

type console struct {
	Options
	client  *operate.Client
	origins http.CrossOriginProtection
	sent    submissions
}

//go:embed pages.html console.css
var files embed.FS

// New returns the console's handler.
func New(client *operate.Client, o Options) (http.Handler, error) {
	if client == nil {
		return nil, fmt.Errorf("%w: the client is nil", operate.ErrInvalid)
	}
	if err := o.validate(); err != nil {
		return nil, fmt.Errorf("%w: %w", operate.ErrInvalid, err)
	}
	c := &console{Options: o, client: client}
	mux := http.NewServeMux()
	mux.Handle("GET /{$}", c.serve(c.overview))
	mux.Handle("GET /list", c.serve(c.list))
	mux.Handle("GET /delivery", c.serve(c.lookUp))
	mux.Handle("GET /payload", c.serve(c.payload))
	for name, action := range actions {
		mux.Handle("GET /"+name, c.serve(c.confirm(action)))
		mux.Handle("POST /"+name, c.serve(c.perform(action)))
	}
	mux.Handle("GET /console.css", http.FileServerFS(files))
	return c.guard(mux), nil
}
