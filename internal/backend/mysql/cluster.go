// Package mysql attaches real MySQL and MariaDB servers to simulated worlds. A preloaded library
// gives their connection threads virtual time, and lets only one run at a time.
package mysql

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
)

// Config describes a Cluster. See simmysql.Options.
type Config struct {
	Address, Database, Schema string
	// Setup gets the host and the port of a real listener. It may be nil.
	Setup            func(ctx context.Context, address string) error
	KeepDeadSessions bool
}

// Cluster is the initial data, and the servers that runs get it on. Each run needs a server of its
// own, since a server has one clock.
type Cluster struct {
	installation
	config      Config
	dir         string
	remove      func() error
	image       *image
	certificate tls.Certificate
	description string // for the result

	mutex sync.Mutex
	idle  []*server
}

// NewCluster applies the schema and the setup. It runs outside any world.
func NewCluster(config Config) (_ *Cluster, err error) {
	c := &Cluster{config: config}
	if c.installation, err = locate(); err != nil {
		return nil, err
	}
	if c.certificate, err = certificateOf(config.Address); err != nil {
		return nil, err
	}
	if c.dir, c.remove, err = child.TempDir("fencepost-my"); err != nil {
		return nil, err
	}
	if err := c.makeImage(); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) preload() string { return filepath.Join(c.dir, "lockstep.so") }

func (c *Cluster) makeImage() error {
	if err := lockstep.CheckSocketDir(c.dir); err != nil {
		return err
	}
	if err := c.compilePreload(c.preload()); err != nil {
		return err
	}
	s, err := c.start()
	if err != nil {
		return err
	}
	defer c.release(s)
	if err := s.setUp(c.config); err != nil {
		return err
	}
	if c.image, err = s.dump(); err != nil {
		return fmt.Errorf("record the initial data: %w", err)
	}
	c.description = c.title()
	const setting = "innodb_snapshot_isolation" // on since MariaDB 11.6
	if cmp.Or(c.image.globals[setting], s.defaults[setting]) == "ON" {
		c.description += ", whose " + setting + " refuses some lost updates that MySQL and MariaDB 10.11 allow"
	}
	return s.restore(c.image)
}

// acquire returns a server with the data of an image.
func (c *Cluster) acquire(want *image) (*server, error) {
	if s := c.takeIdle(want); s != nil {
		if s.isReusable() && s.restore(want) == nil {
			return s, nil
		}
		if err := s.stop(); err != nil {
			return nil, err
		}
	}
	s, err := c.start()
	if err != nil {
		return nil, err
	}
	if err := s.restore(want); err != nil {
		return nil, errors.Join(err, s.stop())
	}
	return s, nil
}

func (c *Cluster) takeIdle(want *image) *server {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if len(c.idle) == 0 {
		return nil
	}
	i := max(0, slices.IndexFunc(c.idle, func(s *server) bool { return s.image == want }))
	s := c.idle[i]
	c.idle = slices.Delete(c.idle, i, i+1)
	return s
}

func (c *Cluster) release(s *server) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.idle = slices.Insert(c.idle, 0, s)
}

// Close stops the servers and removes their files. Every run must have ended.
func (c *Cluster) Close() (err error) {
	for _, s := range c.idle {
		err = errors.Join(err, s.stop())
	}
	c.idle = nil
	return errors.Join(err, c.remove())
}
