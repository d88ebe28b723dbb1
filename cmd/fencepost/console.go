package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/operate/console"
)

func (a *app) console() *cobra.Command {
	var o console.Options
	var listen string
	command := &cobra.Command{
		Use: "console", Short: "Serve the web console", Args: cobra.NoArgs,
		Long: "Serve a web page, read-only by default. The printed address has a token for this run.\n" +
			"Beyond loopback, set your own in " + tokenVariable + ". Sign in with your name, and that\n" +
			"token as password. Put a proxy with TLS in front of it.",
		RunE: a.connected(func(ctx context.Context, c *operate.Client, _ []string) error {
			o.Token = strings.TrimSpace(a.getenv(tokenVariable))
			address, err := net.ResolveTCPAddr("tcp", listen)
			if err != nil {
				return invalid("--listen: %v", err)
			}
			if !address.IP.IsLoopback() && o.Token == "" {
				return invalid("--listen %s is not loopback, so it needs %s", listen, tokenVariable)
			}
			var login *url.Userinfo // only a generated token is printed
			if o.Token == "" {
				o.Token = rand.Text()
				o.Operator = loginName()
				login = url.UserPassword(cmp.Or(o.Operator, "operator"), o.Token)
			}
			handler, err := console.New(c, o)
			if err != nil {
				return err
			}
			return a.serve(ctx, address, login, handler)
		}),
	}
	flags := command.Flags()
	flags.StringVar(&listen, "listen", "127.0.0.1:8390", "`address` to listen on")
	flags.BoolVar(&o.AllowActions, "allow-actions", false, "enable retry, dismiss, skip, pause and resume")
	flags.StringSliceVar(&o.Hosts, "host", nil, "DNS `names` under which it is reached")
	return command
}

// listening is what the console prints when it has started.
type listening struct {
	URL string `json:"url"`
}

func (a *app) serve(ctx context.Context, address *net.TCPAddr, login *url.Userinfo, handler http.Handler) error {
	listener, err := net.ListenTCP("tcp", address)
	if err != nil {
		return err
	}
	defer listener.Close()
	home := url.URL{Scheme: "http", User: login, Host: listener.Addr().String(), Path: "/"}
	started := listening{home.String()}
	if err := output(a, started, func(w io.Writer, l listening) { row(w, "Console: "+l.URL) }); err != nil {
		return err
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // actions are safe to interrupt
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
