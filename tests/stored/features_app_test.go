package stored

// The features that the engine has had since release 0.4, as an application uses them.

import (
	"context"
	"math/big"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/samplecodec"
)

// transfer can only be stored with the codec of openWithCodec.
type transfer struct {
	Amount *big.Int
	UserID string `json:"user_id"`
	// Hold has no codec, which an event records since release 0.7.
	Hold time.Duration
}

func transferOf(amount int64) transfer { return transfer{big.NewInt(amount), "ada", time.Hour} }

// featureTopics has the options of the group "billing". Each topic is named after the state in
// which the release left its event 1.
var featureTopics = map[string]engine.SubscribeOptions{
	"undiscovered":         {},
	"delayed":              {},
	"delayed-undiscovered": {},
	"delayed-for-a-day":    {Unordered: true},
	"snoozed":              {MaxRetries: engine.NoRetries},
	"snoozed-for-a-day":    {Unordered: true},
	"timed-out":            {Timeout: time.Second, RetryDelay: time.Minute},
	"replaced":             {Replaces: "legacy"},
}

// openWithCodec opens an engine whose client has JSON tags, and stores a *big.Int as text.
func openWithCodec(t *testing.T, database *mongo.Database, group string) *engine.Engine {
	database = database.Client().Database(database.Name(),
		options.Database().SetRegistry(samplecodec.BigInts()).SetBSONOptions(&options.BSONOptions{UseJSONStructTags: true}))
	eng := must(engine.Open(t.Context(), engine.Options{
		Store: mongostore.New(database), ConsumerGroup: group, PollInterval: 100 * time.Millisecond,
	}))
	t.Cleanup(func() { check(eng.Close(context.Background())) })
	return eng
}
