package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/backend/container"
	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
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
	primary          player.Primary // nil unless it can be killed and paused
	close            func() error
}

func openDatabase(ctx context.Context, spec, simrun string) (d database, err error) {
	d = database{uri: spec, description: "your MongoDB", close: func() error { return nil }}
	switch kind, argument, _ := strings.Cut(spec, "="); kind {
	case "model":
		d.description = "the MongoDB model"
		d.uri, d.close, err = player.Serve(simrun, "model", "--listen", "127.0.0.1:0", "--members", "3")
	case "container":
		d.description = "MongoDB in a container"
		d.uri, d.close, err = container.Start(ctx, cmp.Or(argument, container.Image))
	case "local":
		return openLocal(ctx, spec)
	case "env":
		name := cmp.Or(argument, localmongo.URIVariable)
		if d.uri = strings.TrimSpace(os.Getenv(name)); d.uri == "" {
			err = fmt.Errorf("--mongodb %s: the environment variable %s is not set", spec, name)
		}
	}
	return d, err
}

func openLocal(ctx context.Context, spec string) (database, error) {
	config, err := localmongo.Parse(spec, 3)
	if err != nil {
		return database{}, err
	}
	set, err := localmongo.Start(ctx, config)
	if err != nil {
		return database{}, err
	}
	d := database{uri: set.URI(), close: set.Close}
	d.description = fmt.Sprintf("a local %d-member replica set", config.Members)
	if config.Members > 1 {
		d.primary = localPrimary{set}
	}
	return d, nil
}

// localPrimary implements player.Primary.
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
