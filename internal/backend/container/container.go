// Package container starts a MongoDB replica set in a container, by testcontainers-go. It serves
// both "--mongodb container" and the project's own tests.
package container

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/netip"
	"path"
	"strings"
	"time"

	docker "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"
	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// Image is the default image. MongoDB 8 refuses to start on some kernels from Linux 6.19 on.
const Image = "mongo:7"

const (
	port         = "27017/tcp"      // of the server inside its container
	startTimeout = 30 * time.Second // for the election of a primary
	loopback     = "127.0.0.1"
)

// ErrNoDocker means that no Docker engine answers.
var ErrNoDocker = errors.New("no Docker runs here")

// Start runs an image, and returns the connection string of its replica set and a function that
// removes the container. If this process is killed, the reaper of testcontainers removes it.
//
// An image with "mongo" in its name is treated as MongoDB's own. Any other must serve a replica set
// on port 27017 by itself, as "simrun serve" does.
func Start(ctx context.Context, image string) (uri string, remove func() error, err error) {
	quiet := testcontainers.WithLogger(log.New(io.Discard, "", 0))
	host, err := daemonHost(ctx, quiet)
	if err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrNoDocker, err)
	}
	// Docker may map a port only some time after the start.
	settings := []testcontainers.ContainerCustomizer{
		quiet, testcontainers.WithExposedPorts(port), testcontainers.WithWaitStrategy(wait.ForMappedPort(port)),
	}
	if strings.Contains(path.Base(image), "mongo") {
		settings = append(settings, testcontainers.WithCmd("--replSet", "rs0"))
	}
	if host == "localhost" || net.ParseIP(host).IsLoopback() {
		host, settings = loopback, append(settings, testcontainers.WithHostConfigModifier(publishOnLoopback))
	}
	running, err := testcontainers.Run(ctx, image, settings...)
	remove = func() error { return testcontainers.TerminateContainer(running, testcontainers.StopTimeout(0)) }
	if err == nil {
		uri, err = awaitPrimary(ctx, running, host)
	}
	if err != nil {
		if strings.Contains(err.Error(), "new reaper") {
			err = fmt.Errorf("%w (testcontainers removes what is left behind by a container of its own; "+
				"TESTCONTAINERS_RYUK_DISABLED=true does without)", err)
		}
		return "", nil, errors.Join(fmt.Errorf("container %s: %w", image, err), remove())
	}
	return uri, remove, nil
}

// publishOnLoopback keeps other machines out, since the server has no password.
func publishOnLoopback(config *docker.HostConfig) {
	config.PortBindings = network.PortMap{network.MustParsePort(port): {{HostIP: netip.MustParseAddr(loopback)}}}
}

// daemonHost returns the host at which Docker's published ports are reached. From inside a
// container, that is its gateway.
func daemonHost(ctx context.Context, quiet testcontainers.DockerProviderOption) (host string, err error) {
	provider, err := testcontainers.NewDockerProvider(quiet)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, provider.Close()) }()
	if err := provider.Health(ctx); err != nil {
		return "", err
	}
	return provider.DaemonHost(ctx)
}

// awaitPrimary returns the connection string of the container's server, once it is a primary.
func awaitPrimary(ctx context.Context, running testcontainers.Container, host string) (uri string, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	published, err := running.MappedPort(ctx, port)
	if err != nil {
		return "", err
	}
	uri = "mongodb://" + net.JoinHostPort(host, published.Port()) + "/?directConnection=true"
	return uri, initiate(ctx, uri)
}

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
		time.Sleep(50 * time.Millisecond)
	}
}
