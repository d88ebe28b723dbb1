// Package container starts a MongoDB replica set in a container, with the docker command. A client
// library would add over a hundred packages to the build of simrun.
package container

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
)

// Image is the default image. MongoDB 8 refuses to start on some kernels from Linux 6.19 on.
const Image = "mongo:7"

// Port is the port of the server inside its container.
const Port = "27017/tcp"

// StartTimeout is how long a replica set may take to elect a primary.
const StartTimeout = 30 * time.Second

// Arguments returns the arguments for an image. One with "mongo" in its name is treated as
// MongoDB's own. Any other must serve a replica set on Port by itself, as "simrun serve" does.
func Arguments(image string) []string {
	if strings.Contains(path.Base(image), "mongo") {
		return []string{"--replSet", "rs0"}
	}
	return nil
}

// Start runs an image, and returns the connection string of its replica set and a function that
// removes the container. The container is also removed if this process is killed.
func Start(ctx context.Context, image string) (uri string, remove func() error, err error) {
	host, binding := "127.0.0.1", "127.0.0.1::"+Port // the server has no password
	if remote := remoteHost(); remote != "" {
		host, binding = remote, Port
	}
	name := "fencepost-" + strings.ToLower(rand.Text())
	removal := []string{"rm", "--force", "--volumes", name}
	cancelRemoval, err := child.AtExit("docker", removal...)
	if err != nil {
		return "", nil, err
	}
	remove = func() error {
		defer cancelRemoval()
		_, err := docker(context.WithoutCancel(ctx), removal...)
		return err
	}
	run := []string{"run", "--detach", "--name", name, "--publish", binding, "--", image}
	if _, err := docker(ctx, append(run, Arguments(image)...)...); err != nil {
		_ = remove() // there may be no container, or no Docker
		return "", nil, fmt.Errorf("container %s: %w", image, err)
	}
	port, err := publishedPort(ctx, name)
	if err == nil {
		uri, err = AwaitPrimary(ctx, net.JoinHostPort(host, port))
	}
	if err != nil {
		return "", nil, errors.Join(fmt.Errorf("container %s: %w", image, err), remove())
	}
	return uri, remove, nil
}

// remoteHost returns the other machine on which DOCKER_HOST says that Docker runs, or "".
func remoteHost() string {
	daemon, err := url.Parse(os.Getenv("DOCKER_HOST"))
	if err != nil || daemon.Hostname() == "localhost" || net.ParseIP(daemon.Hostname()).IsLoopback() {
		return ""
	}
	return daemon.Hostname()
}

func publishedPort(ctx context.Context, name string) (string, error) {
	bindings, err := docker(ctx, "port", name, Port)
	if err != nil {
		return "", err
	}
	first, _, _ := strings.Cut(bindings, "\n")
	_, port, err := net.SplitHostPort(strings.TrimSpace(first))
	return port, err
}

// docker runs the docker command, and returns its output.
func docker(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "docker", args...).Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", fmt.Errorf("docker %s: %w: %s", args[0], err, bytes.TrimSpace(failed.Stderr))
	}
	return string(out), err
}

// AwaitPrimary returns the connection string of the server at an address, once it is a primary.
func AwaitPrimary(ctx context.Context, address string) (uri string, err error) {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	uri = "mongodb://" + address + "/?directConnection=true"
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
			return fmt.Errorf("no primary after %v: %w", StartTimeout, err)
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
