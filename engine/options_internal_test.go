package engine

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

func TestTheDefaultsAreThoseOfTheComments(t *testing.T) {
	options, err := Options{Store: struct{ store.Store }{}, ConsumerGroup: "billing"}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	documented.Defaults(t, options, 9)
	subscription, err := SubscribeOptions{}.withDefaults(options.Workers)
	if err != nil {
		t.Fatal(err)
	}
	documented.Defaults(t, subscription, 4)
}

func TestSomeOptionsStandForNone(t *testing.T) {
	for _, options := range []SubscribeOptions{{MaxRetries: NoRetries, RetryDelay: NoDelay}, {Delivery: AtMostOnce, RetryDelay: NoDelay}} {
		if got, err := options.withDefaults(1); err != nil || got.MaxRetries != 0 || got.RetryDelay != 0 {
			t.Errorf("%+v becomes %+v, %v", options, got, err)
		}
	}
}

func TestDurationsAreRoundedDownToMilliseconds(t *testing.T) {
	options, err := Options{Store: struct{ store.Store }{}, ConsumerGroup: "billing", PollInterval: 2900 * time.Microsecond}.withDefaults()
	if err != nil || options.PollInterval != 2*time.Millisecond {
		t.Errorf("2.9ms becomes %v, %v", options.PollInterval, err)
	}
	// zero is what a Pulse replica says
	for retention, want := range map[time.Duration]int64{1: 1, 2900 * time.Microsecond: 2, KeepForever: keptForever} {
		if got := (SubscribeOptions{}).policy(retention).retention; got != want {
			t.Errorf("a retention of %v is stored as %d ms, want %d", retention, got, want)
		}
	}
}

func TestErrorsThatNobodyGetsAreLoggedByDefault(t *testing.T) {
	usual := slog.Default()
	defer slog.SetDefault(usual)
	var logged bytes.Buffer
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
	options, err := Options{Store: struct{ store.Store }{}, ConsumerGroup: "billing"}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	if options.OnError(errors.New("lost")); !strings.Contains(logged.String(), "level=ERROR msg=fencepost group=billing error=lost") {
		t.Errorf("logged %q", &logged)
	}
}

func TestHowLongARetryWaits(t *testing.T) {
	for _, c := range []struct {
		policy   policy
		attempts int64
		want     time.Duration
	}{
		{policy{retryDelay: 1, multiplier: 1}, 9, time.Millisecond},
		{policy{retryDelay: 1000, multiplier: 2}, 3, 4 * time.Second},
		{policy{retryDelay: 1, multiplier: 1e300}, 3, century},
		{policy{retryDelay: 0, multiplier: 1e300}, 3, 0},
	} {
		if got := c.policy.delayAfter(c.attempts); got != c.want {
			t.Errorf("after attempt %d: %v, want %v; %+v", c.attempts, got, c.want, c.policy)
		}
	}
}

// TestAProcessLearnsPoliciesThatItCanFollow has one that is subscribed, and reads what somebody has
// stored since, maybe after the subscription was deleted.
func TestAProcessLearnsPoliciesThatItCanFollow(t *testing.T) {
	own := policy{version: 1, ordered: true, delivery: string(AtLeastOnce)}
	for _, c := range []struct {
		stored policy
		learns bool
	}{
		{policy{version: 2, ordered: true, delivery: string(AtLeastOnce)}, true},
		{policy{version: 1, ordered: true, delivery: string(AtLeastOnce), maxRetries: 1}, false},
		{policy{version: 2, delivery: string(AtLeastOnce)}, false},
		{policy{version: 2, ordered: true, delivery: string(AtMostOnce)}, false},
	} {
		topic := &topicState{subscription: subscriptionDocument{policy: own}}
		if topic.learn(c.stored); (topic.subscription.policy == c.stored) != c.learns {
			t.Errorf("of %+v it learns %+v", c.stored, topic.subscription.policy)
		}
	}
}
