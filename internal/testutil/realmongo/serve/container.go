package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/testcontainers/testcontainers-go"

	"github.com/fencepost-sim/fencepost/internal/backend/container"
)

var errNoDocker = errors.New("no Docker runs here")

// start is container.Start with testcontainers, which needs only Docker's socket.
func start(ctx context.Context, image string) (uri string, remove func() error, err error) {
	provider, err := testcontainers.NewDockerProvider(testcontainers.WithLogger(noLog{}))
	if err != nil {
		return "", nil, fmt.Errorf("%w: %w", errNoDocker, err)
	}
	if err := errors.Join(provider.Health(ctx), provider.Close()); err != nil {
		return "", nil, fmt.Errorf("%w: %w", errNoDocker, err)
	}
	request := testcontainers.GenericContainerRequest{Started: true, Logger: noLog{}}
	request.Image, request.ExposedPorts = image, []string{container.Port}
	request.Cmd = container.Arguments(image)
	running, err := testcontainers.GenericContainer(ctx, request)
	remove = func() error { return testcontainers.TerminateContainer(running, testcontainers.StopTimeout(0)) }
	if err != nil && strings.Contains(err.Error(), "new reaper") {
		err = fmt.Errorf("%w (testcontainers removes what is left behind by a container of its own; "+
			"TESTCONTAINERS_RYUK_DISABLED=true does without)", err)
	}
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("container %s: %w", image, err), remove())
	}
	ctx, cancel := context.WithTimeout(ctx, container.StartTimeout)
	defer cancel()
	address, err := awaitAddress(ctx, running)
	if err == nil {
		uri, err = container.AwaitPrimary(ctx, address)
	}
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("container %s: %w", image, err), remove())
	}
	return uri, remove, nil
}

// awaitAddress waits until the server listens. It also tries localhost, because testcontainers
// guesses the wrong host inside a container that runs its own Docker.
func awaitAddress(ctx context.Context, running testcontainers.Container) (address string, err error) {
	dockerHost, err := running.Host(ctx)
	if err != nil {
		return "", err
	}
	mapped, err := running.MappedPort(ctx, container.Port)
	if err != nil {
		return "", err
	}
	for dialer := (net.Dialer{Timeout: time.Second}); ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		for _, host := range []string{"localhost", dockerHost} {
			address = net.JoinHostPort(host, mapped.Port())
			connection, err := dialer.DialContext(ctx, "tcp", address)
			if err == nil {
				return address, connection.Close()
			}
		}
	}
	return "", fmt.Errorf("it does not listen at %s after %v", address, container.StartTimeout)
}

type noLog struct{}

func (noLog) Printf(string, ...any) {}
