package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/container"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

var databases = regexp.MustCompile(
	`^(model|local(=[13])?|env(=\w+)?|container(=.+)?|mongodb(\+srv)?://.+)$`)

// CheckMongoDB validates a value for Config.MongoDB.
func CheckMongoDB(spec string) error {
	if databases.MatchString(spec) {
		return nil
	}
	return fmt.Errorf("--mongodb %q must be one of model, mongodb://…, local, local=1, local=3, "+
		"env, env=NAME, container, container=IMAGE", redact.URI(spec))
}

// database is the MongoDB of a run.
type database struct {
	uri, description string
	primary          rig.Primary // nil unless it can be killed and paused
	close            func() error
}

func describeDatabase(spec string) string {
	switch kind, members, _ := strings.Cut(spec, "="); kind {
	case "model":
		return "the MongoDB model"
	case "container":
		return "MongoDB in a container"
	case "local":
		return fmt.Sprintf("a local %s-member replica set", cmp.Or(members, "3"))
	}
	return "your MongoDB"
}

// serverOnClock returns a rig.Options.Server. Each bench skips time at its own pace, so each
// needs a server of its own.
func serverOnClock(spec, simrun string) func(context.Context, *clock.Clock) (string, func() error, error) {
	return func(ctx context.Context, c *clock.Clock) (string, func() error, error) {
		db, err := openDatabase(ctx, spec, simrun, func(command *exec.Cmd, start func() error) error { return c.Start(command, start) })
		return db.uri, db.close, err
	}
}

// openDatabase starts the model or a local mongod with launch.
func openDatabase(ctx context.Context, spec, simrun string, launch localmongo.Launcher) (d database, err error) {
	d = database{uri: spec, description: describeDatabase(spec), close: func() error { return nil }}
	switch kind, argument, _ := strings.Cut(spec, "="); kind {
	case "model":
		d.uri, d.close, err = rig.Serve(launch, simrun, "model", "--listen", "127.0.0.1:0", "--members", "3")
	case "container":
		d.uri, d.close, err = container.Start(ctx, cmp.Or(argument, container.Image))
	case "local":
		return openLocal(ctx, spec, launch)
	case "env":
		name := cmp.Or(argument, localmongo.URIVariable)
		if d.uri = strings.TrimSpace(os.Getenv(name)); d.uri == "" {
			err = fmt.Errorf("--mongodb %s: the environment variable %s is not set", spec, name)
		}
	}
	return d, err
}

func openLocal(ctx context.Context, spec string, launch localmongo.Launcher) (database, error) {
	config, err := localmongo.Parse(spec, 3)
	if err != nil {
		return database{}, err
	}
	config.Launch = launch
	set, err := localmongo.Start(ctx, config)
	if err != nil {
		return database{}, err
	}
	d := database{uri: set.URI(), description: describeDatabase(spec), close: set.Close}
	if config.Members > 1 {
		d.primary = localPrimary{set}
	}
	return d, nil
}

// localPrimary implements rig.Primary.
type localPrimary struct{ set *localmongo.Set }

func (p localPrimary) Kill(ctx context.Context, span time.Duration) error {
	return p.outage(ctx, span, (*localmongo.Member).Kill, (*localmongo.Member).Restart)
}

func (p localPrimary) Pause(ctx context.Context, span time.Duration) error {
	return p.outage(ctx, span, (*localmongo.Member).Pause, (*localmongo.Member).Resume)
}

func (p localPrimary) outage(
	ctx context.Context, span time.Duration, begin, end func(*localmongo.Member) error,
) error {
	member, err := p.set.Primary(ctx)
	if err != nil {
		return err
	}
	if err := begin(member); err != nil {
		return err
	}
	select {
	case <-time.After(span):
	case <-ctx.Done():
	}
	return errors.Join(end(member), p.set.Ready(ctx))
}
