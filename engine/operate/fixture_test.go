package operate_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/outage"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

var (
	request = operate.Request{By: "$oncall", Reason: "$provider is back"} // "$" is not a field path
	dryRun  = operate.Request{DryRun: true}
)

// must fails the test by a panic, so that it can wrap a call.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type shop struct {
	*outage.Shop
	*testing.T
	database *mongo.Database
}

// inShop runs the test on the model and on a real server.
func inShop(t *testing.T, test func(ctx context.Context, s shop)) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		database := testmongo.Database(t, uri)
		started := must(outage.Start(t.Context(), mongostore.New(database)))
		defer started.Close()
		test(t.Context(), shop{started, t, database})
	})
}

func (s shop) collection(name string) *mongo.Collection {
	return s.database.Collection("orionjs.pulse." + name)
}

func (s shop) await(scope operate.Scope, state operate.State, n int) {
	s.Helper()
	if err := s.Await(s.Context(), scope, state, n); err != nil {
		s.Fatal(err)
	}
}

// changes returns a check of an action's result.
func (s shop) changes(changed, unchanged int) func(operate.Result, error) operate.Result {
	return func(r operate.Result, err error) operate.Result {
		s.Helper()
		if err != nil || r.Changed != changed || r.Unchanged != unchanged {
			s.Fatalf("got %+v, %v; want %d changed and %d unchanged", r, err, changed, unchanged)
		}
		return r
	}
}

func (s shop) fails(kind error, text string) func(operate.Result, error) {
	return func(r operate.Result, err error) {
		s.Helper()
		if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) || r.Changed != 0 {
			s.Errorf("got %+v, %v; want %v with %q", r, err, kind, text)
		}
	}
}

func billing(event string) operate.Ref { return operate.Ref{Group: "billing", EventID: event} }

// listAll follows the pages, and returns the event IDs.
func listAll(ctx context.Context, c *operate.Client, f operate.Filter, limit int) (events []string) {
	for query := (operate.Query{Filter: f, Limit: limit}); ; {
		page := must(c.List(ctx, query))
		for _, d := range page.Deliveries {
			events = append(events, d.EventID)
		}
		if query.After = page.Next; page.Next == "" {
			return events
		}
	}
}
