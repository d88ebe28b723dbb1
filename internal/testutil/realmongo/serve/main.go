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

	"github.com/fencepost-sim/fencepost/internal/backend/container"
)

func main() {
	uri, remove, err := container.Start(context.Background(), cmp.Or(os.Args[1], container.Image))
	if errors.Is(err, container.ErrNoDocker) {
		fmt.Println(err)
		return
	}
	if err == nil {
		fmt.Println(uri)
		_, err = io.Copy(io.Discard, os.Stdin)
		err = errors.Join(err, remove())
	}
	if err != nil {
		log.Fatal(err)
	}
}
