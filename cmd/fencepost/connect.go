package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Secrets have no flags: other users can read a command line.
const (
	uriVariable   = "FENCEPOST_MONGODB_URI"
	tokenVariable = "FENCEPOST_CONSOLE_TOKEN"
)

// connected makes a command's RunE from a function that needs the database.
func (a *app) connected(
	run func(ctx context.Context, c *operate.Client, args []string) error,
) func(*cobra.Command, []string) error {
	return func(command *cobra.Command, args []string) error {
		a.parsed = true
		// An unset shell variable must not widen a selection.
		for _, name := range selectors {
			if f := command.Flag(name); f != nil && f.Changed && strings.TrimSpace(f.Value.String()) == "" {
				return invalid("--%s is empty", name)
			}
		}
		database, err := a.connect()
		if err != nil {
			return err
		}
		defer func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			_ = database.Client().Disconnect(ctx) // does not affect the result
		}()
		if err := database.Client().Ping(command.Context(), readpref.Primary()); err != nil {
			return fmt.Errorf("cannot connect to %s: %w", uriVariable, err)
		}
		client, err := operate.New(operate.Options{Store: mongostore.New(database), CollectionPrefix: a.prefix})
		if err != nil {
			return err
		}
		for i := range args { // an event ID, perhaps from a list with CR LF
			args[i] = strings.TrimSpace(args[i])
		}
		return run(command.Context(), client, args)
	}
}

func (a *app) connect() (*mongo.Database, error) {
	uri := strings.TrimSpace(a.getenv(uriVariable))
	switch {
	case uri == "":
		return nil, invalid("set %s, for example to mongodb://localhost/shop", uriVariable)
	case a.timeout <= 0:
		return nil, invalid("--timeout must be positive")
	}
	if err := redact.CheckMongoURI(uri); err != nil {
		return nil, invalid("%s: %v", uriVariable, err)
	}
	parsed, err := connstring.ParseAndValidate(uri)
	if err != nil {
		// The parser quotes parts of its input, so report what it says without the secrets.
		if _, err = connstring.ParseAndValidate(redact.URI(uri)); err == nil {
			err = errors.New("special characters in the credentials must be percent-encoded")
		}
		return nil, invalid("%s: %v", uriVariable, err)
	}
	name := cmp.Or(a.database, parsed.Database)
	if name == "" {
		return nil, invalid("%s names no database; add it to the path, or pass --database", uriVariable)
	}
	client, err := mongo.Connect(options.Client().SetAppName("fencepost").ApplyURI(uri).SetTimeout(a.timeout))
	if err != nil {
		return nil, invalid("%s: %v", uriVariable, err)
	}
	return client.Database(name), nil
}
