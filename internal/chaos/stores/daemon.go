package stores

// The process of a server, and its folder.

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/proctree"
)

// folder has the template of a Kind, and a subfolder for each of its servers. It does not outlive
// this process.
type folder struct {
	root   string
	remove func() error
}

func newFolder() (f folder, err error) {
	if f.root, f.remove, err = child.TempDir("fencepost-"); err != nil {
		return f, err
	}
	if err = lockstep.CheckSocketDir(f.root); err != nil {
		_ = f.remove()
	}
	return f, err
}

func (f folder) template() string { return filepath.Join(f.root, "template") }

// Close implements Kind.
func (f folder) Close() error { return f.remove() }

// daemon is a server's process. It listens only on a Unix socket in its own folder.
type daemon struct {
	dir     string
	clock   *clock.Clock
	follows bool

	tree   *proctree.Tree
	exited chan struct{}
}

// startTime is how long a server may take to accept a connection.
const startTime = time.Minute

// start runs a command, and calls connect until that succeeds.
func (d *daemon) start(ctx context.Context, command *exec.Cmd, connect func() error) error {
	log, err := os.Create(filepath.Join(d.dir, "log"))
	if err != nil {
		return err
	}
	defer log.Close()
	name := filepath.Base(command.Path)
	command.Stdout = log
	command.Stderr = log
	start := func() (err error) {
		d.tree, err = proctree.Start(command)
		return err
	}
	if d.follows {
		err = d.clock.Start(command, start)
	} else {
		err = start()
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	d.exited = make(chan struct{})
	go func() {
		defer close(d.exited)
		d.tree.Wait()
	}()
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	for {
		if err = connect(); err == nil {
			return nil
		}
		select {
		case <-time.After(5 * time.Millisecond):
			continue
		case <-d.exited:
		case <-ctx.Done():
		}
		printed, _ := os.ReadFile(log.Name()) // the error stands without it
		return fmt.Errorf("%s has not started: %w\n%s", name, err, strings.TrimSpace(string(printed)))
	}
}

// discard kills the server, if it has started, and deletes its data.
func (d *daemon) discard() error {
	if d.exited != nil {
		d.tree.Kill()
		<-d.exited
	}
	return os.RemoveAll(d.dir)
}
