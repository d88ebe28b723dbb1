package stored

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

func TestTheEngineHonoursTheEncodingsWaitsAndReplacedGroupsOfARelease(t *testing.T) {
	for _, path := range filesOf(t, "features.json", 12) {
		t.Run(path, func(t *testing.T) { finishFeatures(t, must(os.ReadFile(path))) })
	}
}

func finishFeatures(t *testing.T, fixture []byte) {
	testmongo.Both(t, func(t *testing.T, uri string) {
		ctx, database := t.Context(), restore(t, uri, fixture)
		legacy, eng := openWithCodec(t, database, "legacy"), openWithCodec(t, database, "billing")
		var mu sync.Mutex
		handled := map[string][]string{}
		record := func(_ context.Context, e engine.Event[transfer]) error {
			mu.Lock()
			defer mu.Unlock()
			key := e.ConsumerGroup + "/" + e.Topic
			handled[key] = append(handled[key], fmt.Sprintf("%s:%v#%d", e.Data.UserID, e.Data.Amount, e.Attempt))
			return nil
		}
		must(engine.NewTopic[transfer]("replaced").Subscribe(ctx, legacy, engine.SubscribeOptions{}, record))
		for name, options := range featureTopics {
			topic := engine.NewTopic[transfer](name)
			must(topic.Subscribe(ctx, eng, options, record))
			must(topic.Publish(ctx, eng, transferOf(2)))
		}
		await(t, database, "deliveries", bson.M{"consumerGroup": "billing", "status": "success"}, 14)
		check(eng.Close(ctx))
		check(legacy.Close(ctx))
		for key, want := range map[string]string{ // user:event#attempt
			"billing/undiscovered":         "ada:1#1 ada:2#1",
			"billing/delayed":              "ada:1#1 ada:2#1",
			"billing/delayed-undiscovered": "ada:1#1 ada:2#1",
			"billing/delayed-for-a-day":    "ada:2#1",
			"billing/snoozed":              "ada:1#1 ada:2#1",
			"billing/snoozed-for-a-day":    "ada:2#1",
			"billing/timed-out":            "ada:1#2 ada:2#1",
			"billing/replaced":             "ada:1#1 ada:2#1",
			"legacy/replaced":              "",
		} {
			if got := strings.Join(handled[key], " "); got != want {
				t.Errorf("%s: handled %q, want %q", key, got, want)
			}
		}
	})
}
