//go:build testcontainers

package chaosrun

// The binaries of a release run without Go and without their source, so they link Docker's client.

import (
	"cmp"
	"context"

	"github.com/fencepost-sim/fencepost/internal/backend/container"
)

func startContainer(ctx context.Context, image string) (uri string, remove func() error, err error) {
	return container.Start(ctx, cmp.Or(image, container.Image))
}
