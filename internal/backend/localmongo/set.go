// Package localmongo starts a throw-away MongoDB replica set on loopback, with fail points
// enabled. Neither its processes nor its data outlive the caller.
package localmongo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
)

// ProgramVariable names the mongod to run, instead of the one on PATH.
const ProgramVariable = "FENCEPOST_MONGOD"

// electionTimeout is how long secondaries wait for a silent primary. MongoDB's default is 10 s.
const electionTimeout = 2 * time.Second

const waitTimeout = 2 * time.Minute

// ErrNotInstalled is wrapped by the error of Find and Start if mongod is missing.
var ErrNotInstalled = errors.New("mongod was not found")

// Config describes a replica set.
type Config struct {
	// Members defaults to 1.
	Members int
	// Args and Env are added to those of each mongod.
	Args, Env []string
	// Launch starts each mongod.
	Launch Launcher

	name string // of the replica set
}

// Launcher may change a command before it calls start, which starts it. Nil only calls start.
type Launcher func(command *exec.Cmd, start func() error) error

// Start calls the launcher.
func (l Launcher) Start(command *exec.Cmd, start func() error) error {
	if l == nil {
		return start()
	}
	return l(command, start)
}

// Parse reads "local=1" or "local=3". A plain "local" has the given number of members.
func Parse(spec string, members int) (Config, error) {
	members, ok := map[string]int{"local": members, "local=1": 1, "local=3": 3}[spec]
	if !ok {
		return Config{}, errors.New("a local replica set is one of: local, local=1, local=3")
	}
	return Config{Members: members}, nil
}

// Find returns the path of mongod, or an error that says how to install it.
func Find() (string, error) {
	path, err := exec.LookPath(cmp.Or(os.Getenv(ProgramVariable), "mongod"))
	if err != nil {
		return "", fmt.Errorf("%w (%v). Install MongoDB 5.0 or newer, for example with "+
			"`micromamba create -p DIR -c conda-forge mongodb=7.0`, then add DIR/bin to PATH "+
			"or set %s=DIR/bin/mongod", ErrNotInstalled, err, ProgramVariable)
	}
	return path, nil
}

// Set is a running replica set.
type Set struct {
	Members []*Member
	name    string
	remove  func() error
}

// Start returns a replica set that is ready. The context bounds only the start.
func Start(ctx context.Context, config Config) (*Set, error) {
	program, err := Find()
	if err != nil {
		return nil, err
	}
	dir, remove, err := child.TempDir("fencepost-mongod-")
	if err != nil {
		return nil, err
	}
	s := &Set{name: cmp.Or(config.name, "fencepost"), remove: remove}
	for i := range cmp.Or(config.Members, 1) {
		data, config := filepath.Join(dir, strconv.Itoa(i)), config
		config.Args = append([]string{
			"--replSet", s.name, "--dbpath", data, "--oplogSize", "256", "--wiredTigerCacheSizeGB", "0.25",
		}, config.Args...)
		member, err := startMember(program, data, config)
		if err != nil {
			return nil, errors.Join(err, s.Close())
		}
		s.Members = append(s.Members, member)
	}
	if err := s.initiate(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start a local replica set: %w", err), s.Close())
	}
	return s, nil
}

func (s *Set) initiate(ctx context.Context) error {
	var members []bson.M
	for i, m := range s.Members {
		if err := m.awaitListening(ctx); err != nil {
			return err
		}
		members = append(members, bson.M{"_id": i, "host": m.Address})
	}
	config := bson.M{"_id": s.name, "members": members, "settings": bson.M{
		"electionTimeoutMillis": electionTimeout.Milliseconds(), "heartbeatIntervalMillis": 500,
	}}
	err := s.Members[0].run(ctx, bson.E{Key: "replSetInitiate", Value: config}).Err()
	if err != nil {
		return err
	}
	return s.Ready(ctx)
}

// URI is the connection string. It names no database.
func (s *Set) URI() string {
	var hosts []string
	for _, m := range s.Members {
		hosts = append(hosts, m.Address)
	}
	return "mongodb://" + strings.Join(hosts, ",") + "/?replicaSet=" + s.name
}

// Ready waits until one member is primary and the others are secondaries.
func (s *Set) Ready(ctx context.Context) error {
	err := s.awaitAll(ctx, "join", func(r role) bool { return r.Primary || r.Secondary })
	if err == nil {
		_, err = s.Primary(ctx)
	}
	return err
}

// Primary waits for a member that accepts writes.
func (s *Set) Primary(ctx context.Context) (primary *Member, err error) {
	err = poll(ctx, "a primary", func() (bool, error) {
		for _, m := range s.Members {
			if m.role(ctx).Primary {
				primary = m
				break
			}
		}
		return primary != nil, nil
	})
	return primary, err
}

// Close kills the members and removes their data.
func (s *Set) Close() (err error) {
	for _, m := range s.Members {
		err = errors.Join(err, m.close())
	}
	return errors.Join(err, s.remove())
}

func (s *Set) awaitAll(ctx context.Context, verb string, reached func(role) bool) error {
	for _, m := range s.Members {
		check := func() (bool, error) { return reached(m.role(ctx)), m.exited() }
		if err := poll(ctx, m.Address+" to "+verb, check); err != nil {
			return err
		}
	}
	return nil
}

func poll(ctx context.Context, what string, check func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		if done, err := check(); done || err != nil {
			return err
		}
	}
	return fmt.Errorf("wait for %s: %w", what, context.Cause(ctx))
}
