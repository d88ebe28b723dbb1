// Command judge runs simulations with one mutant of the engine active. simrun could do that too,
// but takes twice as long to link and to start, and each mutant needs a process.
package main

import (
	"fmt"
	"os"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
)

func main() {
	gcpolicy.CollectSeldom()
	if err := judge(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func judge(args []string) error {
	if len(args) > 0 && args[0] == planting.HuntCommand {
		return planting.Answer(args[1:], os.Stdout)
	}
	return trials.Serve(os.Stdin, os.Stdout)
}
