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

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
)

type viewOptions struct {
	noBrowser bool
	mutant    *mutants.Mutant
}

func (o *viewOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "view FILE|DIR",
		Short:   "Open a saved run or a report in the browser",
		Example: `  simrun view run.txt`,
		Args:    takes(1, 1, "one file or folder"),
		RunE:    o.run,
	}
	f := flagSet{cmd}
	f.toggle(&o.noBrowser, "no-browser", "only print the address")
	f.mutant(&o.mutant)
	return cmd
}

func (o *viewOptions) run(cmd *cobra.Command, args []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	pages, err := campaign.Pages(args[0], o.mutant)
	if err != nil {
		return err
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	address := "http://" + listener.Addr().String() + "/"
	fmt.Fprintf(cmd.OutOrStdout(), "%s is at %s until you press Ctrl-C\n", args[0], address)
	if !o.noBrowser {
		openBrowser(address, cmd.ErrOrStderr())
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
