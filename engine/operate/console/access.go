package console

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

const (
	minToken = 16
	maxBody  = 64 << 10

	contentPolicy = "default-src 'none'; style-src 'self'; img-src data:; form-action 'self'; " +
		"base-uri 'none'; frame-ancestors 'none'"

	howToSignIn = "Reload this page, and sign in with your name and the token as password.\n\n" +
		"The token is in the address that \"fencepost console\" printed when it started, between the colon and the @.\n" +
		"If that address has none, the token is the value of FENCEPOST_CONSOLE_TOKEN.\n" +
		"In an application that mounts the console, it is console.Options.Token."
)

func (o Options) validate() error {
	switch {
	case o.Token != "" && o.Authenticate != nil:
		return errors.New("set either Token or Authenticate")
	case o.Token != "" && len(o.Token) < minToken:
		return fmt.Errorf("the token must have at least %d characters", minToken)
	case o.Token == "" && o.Authenticate == nil:
		return errors.New("the console shows payloads, so it needs Options.Token or Options.Authenticate")
	}
	for _, name := range o.Hosts {
		if name == "" || strings.Contains(name, "/") {
			return fmt.Errorf("%q is not a host name such as queue.example.com", name)
		}
	}
	return nil
}

// loginKey holds the name from Options.Authenticate in a request's context.
type loginKey struct{}

func login(r *http.Request) string {
	name, _ := r.Context().Value(loginKey{}).(string)
	return name
}

func (c *console) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", contentPolicy)
		header.Set("X-Content-Type-Options", "nosniff")
		header.Set("Referrer-Policy", "same-origin")
		header.Set("Cross-Origin-Resource-Policy", "same-origin")
		header.Set("Cache-Control", "no-store")
		if err := c.checkSource(r); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		switch name, ok := c.authenticate(r); {
		case ok:
			r = r.WithContext(context.WithValue(r.Context(), loginKey{}, name))
			r.Body = http.MaxBytesReader(w, r.Body, maxBody)
			next.ServeHTTP(w, r)
		case c.Token != "":
			header.Set("WWW-Authenticate", `Basic realm="Fencepost", charset="UTF-8"`)
			http.Error(w, howToSignIn, http.StatusUnauthorized)
		default:
			http.Error(w, "sign in to the application first", http.StatusForbidden)
		}
	})
}

// checkSource stops DNS rebinding and forged forms.
func (c *console) checkSource(r *http.Request) error {
	name := hostname(r.Host)
	listed := slices.ContainsFunc(c.Hosts, func(h string) bool { return hostname(h) == name })
	if listed || name == "localhost" || net.ParseIP(name) != nil {
		return c.origins.Check(r)
	}
	return fmt.Errorf("the host name %q is not allowed; see --host or Options.Hosts", name)
}

func hostname(address string) string { return strings.ToLower((&url.URL{Host: address}).Hostname()) }

func (c *console) authenticate(r *http.Request) (name string, ok bool) {
	if c.Authenticate != nil {
		return c.Authenticate(r)
	}
	given, bearer := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !bearer {
		_, given, _ = r.BasicAuth()
	}
	got, want := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(c.Token)) // hides the length
	return "", subtle.ConstantTimeCompare(got[:], want[:]) == 1
}
