package main

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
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
		Long: "Serve a web page, read-only by default. Beyond loopback it needs " + tokenVariable + ".\n" +
			"Sign in with your name, and the token as password. Put a proxy with TLS in front of it.",
		RunE: a.connected(func(ctx context.Context, c *operate.Client, _ []string) error {
			if o.Token = strings.TrimSpace(a.getenv(tokenVariable)); o.Token == "" {
				o.Operator = loginName()
			}
			address, err := net.ResolveTCPAddr("tcp", listen)
			if err != nil {
				return invalid("--listen: %v", err)
			}
			if !address.IP.IsLoopback() && o.Token == "" {
				return invalid("--listen %s is not loopback, so it needs %s", listen, tokenVariable)
			}
			handler, err := console.New(c, o)
			if err != nil {
				return err
			}
			return a.serve(ctx, address, handler)
		}),
	}
	flags := command.Flags()
	flags.StringVar(&listen, "listen", "127.0.0.1:8390", "`address` to listen on")
	flags.BoolVar(&o.AllowActions, "allow-actions", false, "enable retry, skip, pause and resume")
	flags.StringSliceVar(&o.Hosts, "host", nil, "DNS `names` under which it is reached")
	return command
}

// listening is what the console prints when it has started.
type listening struct {
	URL string `json:"url"`
}

func (a *app) serve(ctx context.Context, address *net.TCPAddr, handler http.Handler) error {
	listener, err := net.ListenTCP("tcp", address)
	if err != nil {
		return err
	}
	defer listener.Close()
	started := listening{"http://" + listener.Addr().String() + "/"}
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
