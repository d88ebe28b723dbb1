// Command simtest runs go test with the deterministic runtime. It takes the arguments of go test,
// and returns its exit status:
//
//	go get -tool github.com/fencepost-sim/fencepost/cmd/simtest
//	go tool simtest ./billing -run TestCharge -v
//
// Plain go test builds a simulation test twice, and "simrun test" first has to build all of simrun.
// This command needs only a part of the standard library, so it is the quickest to a first result.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/fencepost-sim/fencepost/cmd/internal/gotest"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

func main() { os.Exit(run()) }

func run() (status int) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Setenv(shell.LauncherVariable, "1")
	status, err := gotest.Run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	if err != nil {
		fmt.Fprintln(os.Stderr, "simtest:", err)
		return 2
	}
	return status
}
