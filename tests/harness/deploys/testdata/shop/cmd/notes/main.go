// Notes keeps a note in its working directory, which also has a file of its own version.
package main

import (
	"context"
	"errors"
	"os"

	"github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/internal/release"
)

func main() {
	release.Main(func(ctx context.Context, _ release.Release) error {
		if side, _ := os.ReadFile("internal/release/side.txt"); string(side) != release.Side {
			return errors.New("this is the folder of the other version")
		}
		return release.Serve(ctx, map[string]func(context.Context) error{
			"/write":  func(context.Context) error { return os.WriteFile("note", nil, 0o600) },
			"/remove": func(context.Context) error { return os.Remove("note") },
		})
	})
}
