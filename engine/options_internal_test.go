package engine

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

func TestDefaultsMatchTheirComments(t *testing.T) {
	options, err := Options{Store: struct{ store.Store }{}, ConsumerGroup: "billing"}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	documented.Defaults(t, options, 9)
	subscription, err := SubscribeOptions{}.withDefaults(options.Workers)
	if err != nil {
		t.Fatal(err)
	}
	documented.Defaults(t, subscription, 5)
}

func TestNoRetriesAndNoDelayBecomeZero(t *testing.T) {
	for _, options := range []SubscribeOptions{{MaxRetries: NoRetries, RetryDelay: NoDelay}, {Delivery: AtMostOnce, RetryDelay: NoDelay}} {
		if got, err := options.withDefaults(1); err != nil || got.MaxRetries != 0 || got.RetryDelay != 0 {
			t.Errorf("%+v becomes %+v, %v", options, got, err)
		}
	}
}

func TestDurationsAreRoundedDownToMilliseconds(t *testing.T) {
	options, err := Options{
		Store: struct{ store.Store }{}, ConsumerGroup: "billing", PollInterval: 2900 * time.Microsecond,
	}.withDefaults()
	if err != nil || options.PollInterval != 2*time.Millisecond {
		t.Errorf("2.9ms becomes %v, %v", options.PollInterval, err)
	}
	// Zero would mean that Pulse stored the policy.
	for retention, want := range map[time.Duration]int64{1: 1, 2900 * time.Microsecond: 2, KeepForever: lifecycle.KeepForever} {
		if got := (SubscribeOptions{}).policy(retention).Retention; got != want {
			t.Errorf("a retention of %v is stored as %d ms, want %d", retention, got, want)
		}
	}
}

func TestDefaultOnErrorLogs(t *testing.T) {
	previous := slog.Default()
	defer slog.SetDefault(previous)
	var logged bytes.Buffer
	slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
	options, err := Options{Store: struct{ store.Store }{}, ConsumerGroup: "billing"}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	options.OnError(errors.New("lost"))
	if !strings.Contains(logged.String(), "level=ERROR msg=fencepost group=billing error=lost") {
		t.Errorf("logged %q", &logged)
	}
}
