// Package container starts a MongoDB replica set in a container.
package container

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path"
	"strings"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// Image is the default image. MongoDB 8 refuses to start on some kernels from Linux 6.19 on.
const Image = "mongo:7"

// ErrNoDocker is wrapped by the error of Start if Docker is unavailable.
var ErrNoDocker = errors.New("no Docker runs here")

const (
	port = "27017/tcp"
	// startTimeout is how long a replica set may take to elect a primary.
	startTimeout = 30 * time.Second
)

// Start runs an image, and returns the connection string of its replica set and a function that
// removes the container. An image with "mongo" in its name is treated as MongoDB's official one.
// Any other must serve a replica set on port 27017 by itself, as "simrun serve" does.
func Start(ctx context.Context, image string) (uri string, remove func() error, err error) {
	provider, err := testcontainers.NewDockerProvider(testcontainers.WithLogger(noLog{}))
	if err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrNoDocker, err)
	}
	if err := errors.Join(provider.Health(ctx), provider.Close()); err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrNoDocker, err)
	}
	request := testcontainers.GenericContainerRequest{Started: true, Logger: noLog{}}
	request.Image, request.ExposedPorts = image, []string{port}
	if strings.Contains(path.Base(image), "mongo") {
		request.Cmd = []string{"--replSet", "rs0"}
	}
	running, err := testcontainers.GenericContainer(ctx, request)
	remove = func() error { return testcontainers.TerminateContainer(running, testcontainers.StopTimeout(0)) }
	if err != nil && strings.Contains(err.Error(), "new reaper") {
		err = fmt.Errorf("%w (testcontainers removes what is left behind by a container of its own; "+
			"TESTCONTAINERS_RYUK_DISABLED=true does without)", err)
	}
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("container %s: %w", image, err), remove())
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	address, err := awaitAddress(ctx, running)
	if err == nil {
		uri = "mongodb://" + address + "/?directConnection=true"
		err = initiate(ctx, uri)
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
	mapped, err := running.MappedPort(ctx, port)
	if err != nil {
		return "", err
	}
	for dialer := (net.Dialer{Timeout: time.Second}); ctx.Err() == nil; time.Sleep(pollInterval) {
		for _, host := range []string{"localhost", dockerHost} {
			address = net.JoinHostPort(host, mapped.Port())
			connection, err := dialer.DialContext(ctx, "tcp", address)
			if err == nil {
				return address, connection.Close()
			}
		}
	}
	return "", fmt.Errorf("it does not listen at %s after %v", address, startTimeout)
}

const pollInterval = 50 * time.Millisecond

type noLog struct{}

func (noLog) Printf(string, ...any) {}

// initiate turns a new server into a replica set, and waits for its primary.
func initiate(ctx context.Context, uri string) (err error) {
	client, err := mongo.Connect(options.Client().ApplyURI(uri))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, client.Disconnect(context.WithoutCancel(ctx))) }()
	admin := client.Database("admin")
	for {
		var hello struct {
			Unready bool `bson:"isreplicaset"`
			Primary bool `bson:"isWritablePrimary"`
			SetName string
		}
		if err := admin.RunCommand(ctx, bson.D{{Key: "hello", Value: 1}}).Decode(&hello); err != nil {
			return fmt.Errorf("no primary after %v: %w", startTimeout, err)
		}
		switch {
		case hello.Primary && hello.SetName != "":
			return nil
		case hello.Unready:
			// By default the member has the container's host name. With a loopback address, a
			// client that drops directConnection would discover the developer's own server.
			if err := admin.RunCommand(ctx, bson.D{{Key: "replSetInitiate", Value: bson.D{}}}).Err(); err != nil {
				return err
			}
		}
		time.Sleep(pollInterval)
	}
}
