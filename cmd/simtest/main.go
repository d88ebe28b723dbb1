// Command simtest runs go test with the deterministic runtime. It takes the arguments of go test,
// and returns its exit status:
//
//	go get -tool github.com/fencepost-sim/fencepost/cmd/simtest
//	go tool simtest ./billing -run TestCharge -v
//
// Plain go test builds a simulation test twice, and "simrun test" first has to build all of simrun.
// This command needs only a part of the standard library, so it is the quickest to a first result.
//
// With the word "module", it creates the module for an application's tests in the folder
// "simulation", or brings that up to date. It takes the application's folder, by default the
// current one:
//
//	go run github.com/fencepost-sim/fencepost/cmd/simtest@latest module
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/fencepost-sim/fencepost/cmd/internal/gotest"
	"github.com/fencepost-sim/fencepost/cmd/internal/testmodule"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

func main() { os.Exit(run()) }

func run() (status int) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Setenv(shell.LauncherVariable, "1")
	status, err := dispatch(ctx, os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "simtest:", err)
		return 2
	}
	return status
}

func dispatch(ctx context.Context, arguments []string) (status int, err error) {
	switch {
	case len(arguments) == 0 || arguments[0] != "module":
		return gotest.Run(ctx, arguments, os.Stdout, os.Stderr)
	case len(arguments) == 1:
		return 0, testmodule.Write(ctx, ".", os.Stdout)
	case len(arguments) == 2 && !strings.HasPrefix(arguments[1], "-"):
		return 0, testmodule.Write(ctx, arguments[1], os.Stdout)
	}
	return 0, errors.New("usage: simtest module [FOLDER OF THE APPLICATION]")
}
