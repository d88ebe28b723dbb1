//go:build !testcontainers

package chaosrun

// Most uses of simrun need no Docker, so its client is built only when one does.

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/backend/container/helper"
)

func startContainer(ctx context.Context, image string) (uri string, remove func() error, err error) {
	uri, remove, err = helper.Start(ctx, image)
	if _, noDocker := errors.AsType[helper.NoDockerError](err); err != nil && !noDocker {
		err = fmt.Errorf("%w\n--mongodb container needs the go command and simrun's source, "+
			"unless simrun is built with -tags testcontainers", err)
	}
	return uri, remove, err
}
