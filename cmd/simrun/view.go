package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"runtime"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
)

var viewCommand = &command{
	use:      "view FILE|DIR",
	summary:  "Open a saved run or a report in the browser",
	examples: `  simrun view run.txt`,
	args:     operands{1, 1, "one file or folder"},
	graceful: true,
	new:      func() action { return &viewOptions{} },
}

type viewOptions struct{ noBrowser bool }

func (o *viewOptions) define(f *flagSet) {
	f.toggle(&o.noBrowser, "no-browser", "only print the address")
	f.defineMutant()
}

func (o *viewOptions) run(ctx context.Context, c *call) error {
	pages, err := campaign.Pages(c.args[0], c.flags.mutant)
	if err != nil {
		return err
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	address := "http://" + listener.Addr().String() + "/"
	fmt.Fprintf(c.out, "%s is at %s until you press Ctrl-C\n", c.args[0], address)
	if !o.noBrowser {
		openBrowser(address, c.stderr)
	}
	server := &http.Server{Handler: pages, ReadHeaderTimeout: 10 * time.Second}
	stopped := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stopped()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// browsers are the commands that open an address, by operating system.
var browsers = map[string][]string{"darwin": {"open"}, "windows": {"rundll32", "url.dll,FileProtocolHandler"}}

func openBrowser(address string, stderr io.Writer) {
	command := browsers[runtime.GOOS]
	if command == nil {
		command = []string{"xdg-open"}
	}
	opener := exec.Command(command[0], append(command[1:], address)...)
	if err := opener.Start(); err != nil {
		fmt.Fprintf(stderr, "simrun: no browser could be opened (%v): open the address yourself\n", err)
		return
	}
	go func() { _ = opener.Wait() }() // reap the child
}
