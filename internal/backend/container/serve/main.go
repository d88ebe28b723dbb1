// Serve runs MongoDB in a container until its input ends. Its argument is the image, or empty for
// the default. It prints one line: the connection string, or why Docker is unavailable.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"

	"github.com/fencepost-sim/fencepost/internal/backend/container"
)

func main() {
	signal.Ignore(os.Interrupt) // a terminal sends it to the parent too, which then ends the input
	ctx, inputEnded := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error ends it too
		inputEnded()
	}()
	uri, remove, err := container.Start(ctx, cmp.Or(os.Args[1], container.Image))
	if errors.Is(err, container.ErrNoDocker) {
		fmt.Println(err)
		return
	}
	if err == nil {
		fmt.Println(uri)
		<-ctx.Done()
		err = remove()
	}
	if err != nil {
		log.Fatal(err)
	}
}
