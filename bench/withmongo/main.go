// Command withmongo runs a program with a temporary mongod in BENCH_MONGODB_URI. It is separate
// from the benchmark so that the benchmark builds against older releases.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/exec"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
)

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: withmongo PROGRAM [ARGUMENT...]")
	}
	set, err := localmongo.Start(context.Background(), localmongo.Config{})
	if err != nil {
		log.Fatal(err)
	}
	program := exec.Command(os.Args[1], os.Args[2:]...)
	program.Env = append(os.Environ(), "BENCH_MONGODB_URI="+set.URI())
	program.Stdout, program.Stderr = os.Stdout, os.Stderr
	if err := errors.Join(program.Run(), set.Close()); err != nil {
		log.Fatal(err)
	}
}
