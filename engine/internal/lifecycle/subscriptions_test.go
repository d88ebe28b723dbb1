package lifecycle

import (
	"reflect"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

var (
	policy = Policy{
		Version: 1, Ordered: true, OffsetReset: Earliest, Delivery: AtMostOnce, MaxRetries: 2, RetryDelay: 3, Multiplier: 4, Retention: 5,
	}
	subscribed = doc{
		"_id": "s", "consumerGroup": "group", "topic": "topic", "createdAt": now - 9, "updatedAt": now - 9,
		"configVersion": int64(1), "ordered": true, "offsetReset": "earliest", "delivery": "at-most-once",
		"maxRetries": int64(2), "retryDelayMs": int64(3), "retryBackoffMultiplier": 4.0, "historyRetentionMs": int64(5),
	}
	progress = Subscription{
		ID: "s", Policy: policy, Cursor: Position{Sequence: stamp(5), EventID: "e"}, LegacyCursor: Position{CreatedAt: 6, EventID: "l"},
		Skipped: []Position{{Sequence: stamp(7), EventID: "f"}, {CreatedAt: 8, EventID: "m"}},
		Moved:   discovery.Moved{Key: stamp(1), At: stamp(2)},
	}
	discovering = doc{"discoveryLockOwner": "token", "discoveryLockToken": "token", "discoveryLockedUntil": now + 1}
)

func TestNewSubscriptions(t *testing.T) {
	db := newDatabase(t)
	db.run(commands.CreateSubscription("topic", Subscription{ID: "s", Policy: policy}, now-9))
	db.holds(commands.Subscriptions, subscribed.with(doc{"timeoutMs": int64(0)}))

	restored := progress
	restored.Group, restored.Topic = "group", "topic"
	restored.Policy.MaxDelay = 1
	restored.CreatedAt = now
	restored.Policy.Keeping = Keeping{EventRetention: 1, HistoryRetention: 2, ExpireUnfinished: true}
	restored.Replica = ReplicaOptions{Keeping: restored.Policy.Keeping, Timeout: 3}
	created := restored
	created.Moved = discovery.Moved{}
	for _, c := range []struct {
		command store.Command
		want    Subscription
	}{{commands.CreateSubscription("topic", restored, now), created}, {commands.RestoreSubscription("topic", restored, now), restored}} {
		db := newDatabase(t)
		db.run(c.command)
		if got := DecodeSubscription(db.run(commands.FindSubscription("topic")).Documents[0]); !reflect.DeepEqual(got, c.want) {
			t.Errorf("got  %+v\nwant %+v", got, c.want)
		}
	}
}

func TestUpdatesOfSubscriptions(t *testing.T) {
	newer := policy
	newer.Version, newer.OffsetReset = 2, "latest"
	replaced := doc{"configVersion": int64(2), "offsetReset": "latest", "updatedAt": now}
	leased, otherID := subscribed.with(discovering), doc{"_id": "other"}
	notOurs := []doc{otherID, {"discoveryLockToken": "other"}}
	gap := bson.D{is("from", now-9), is("until", now)}
	unreported := Subscription{ID: "s", Gap: Gap{From: now - 9, Until: now}}
	brief, longer := progress, policy
	brief.Policy.Keeping, longer.Keeping = Keeping{EventRetention: 1, HistoryRetention: 2}, Keeping{EventRetention: 3, HistoryRetention: 2}
	keeping := func(p Policy) doc { return doc{keepingField: document.Get(p.keepingFields(), keepingField)} }
	kept := keeping(longer).with(doc{"eventRetentionMs": int64(3), "replicaRetentionMs": int64(2), "expireUnfinished": false, "updatedAt": now})
	checkUpdates(t, []update{
		{name: "first keeping", command: commands.StoreKeeping(progress, longer), target: subscribed, changes: kept,
			misses: []doc{otherID, {"configVersion": int64(3)}, keeping(brief.Policy)}},
		{name: "longer keeping", command: commands.StoreKeeping(brief, longer), target: subscribed.with(keeping(brief.Policy)), changes: kept,
			misses: []doc{otherID, {"configVersion": int64(3)}, keeping(longer)}},
		{name: "more keeping", command: commands.KeepBeside(brief, longer.Keeping), target: subscribed,
			changes: doc{"eventRetentionMs": int64(3), "replicaRetentionMs": int64(2), "expireUnfinished": false, "updatedAt": now},
			misses:  []doc{otherID, {"configVersion": int64(3)}}},
		{name: "policy", command: commands.ReplacePolicy(progress, newer), target: subscribed, changes: replaced,
			misses: []doc{otherID, {"configVersion": int64(3)}, {"configVersion": nil}}},
		{name: "policy of Pulse", command: commands.ReplacePolicy(Subscription{ID: "s"}, newer), target: subscribed.with(doc{"configVersion": nil}),
			changes: replaced, misses: []doc{{"configVersion": int64(1)}}},
		{name: "acquire", command: commands.AcquireLease(DiscoveryLease, "s", "token", time.Millisecond), target: subscribed,
			changes: discovering, misses: []doc{otherID, {"discoveryLockedUntil": now + 1}}},
		{name: "renew", command: commands.RenewLease(DiscoveryLease, "s", "token", time.Second), target: leased,
			changes: doc{"discoveryLockedUntil": now + 1000}, misses: notOurs},
		{name: "release", command: commands.ReleaseLease(DiscoveryLease, "s", "token"), target: leased,
			changes: doc{"discoveryLockOwner": nil, "discoveryLockToken": nil, "discoveryLockedUntil": nil}, misses: notOurs},
		{name: "gap", command: commands.RecordGap(progress, unreported.Gap), target: subscribed,
			changes: doc{"undiscovered": gap}, misses: []doc{otherID}},
		{name: "second gap", command: commands.RecordGap(unreported, Gap{From: now + 1, Until: now + 2}), target: subscribed,
			changes: doc{"undiscovered": bson.D{is("from", now-9), is("until", now+2)}}},
		{name: "reported gap", command: commands.MarkGapReported(unreported, "token"), target: subscribed.with(doc{"undiscovered": gap}),
			changes: doc{"undiscovered": append(gap, is("foundBy", "token"))},
			misses:  []doc{otherID, {"undiscovered": bson.D{is("from", now-9), is("until", now+2)}}}},
	})
	checkQueries(t, []query{
		{name: "find", command: commands.FindSubscription("topic"), base: subscribed, hits: []doc{{}}, misses: elsewhere},
		{name: "health", command: commands.HealthCheck(), base: subscribed, hits: []doc{{}}, misses: elsewhere[:1], fields: []string{"_id"}},
	})
}

func TestCursorMoves(t *testing.T) {
	move := CursorMove{Subscription: "s", To: Position{Sequence: stamp(6), EventID: "f"}, DropSkipped: true}
	atCursor := subscribed.with(discovering, doc{"cursorSequence": stamp(5), "cursorSequenceEventId": "e", "skipped": bson.A{}})
	moved := func(more doc) doc {
		changes := doc{"cursorSequence": stamp(6), "cursorSequenceEventId": "f", "updatedAt": now}.with(more)
		for field := range discovering.with(doc{"skipped": true}) {
			changes[field] = nil
		}
		return changes
	}
	swap, free, refused := commands.SwapCursor(move, progress.Cursor), atCursor.with(doc{"discoveryLockedUntil": now}), doc{"updatedAt": now}
	first := commands.SwapCursor(move, Position{})
	checkUpdates(t, []update{
		{name: "advance", command: commands.AdvanceCursor(move, "token", progress.Moved), target: atCursor,
			changes: moved(doc{"movedPlace": stamp(1), "movedAt": stamp(2)}), misses: []doc{{"_id": "other"}, {"discoveryLockToken": "other"}}},
		{name: "advance plainly", command: commands.AdvanceCursor(move, "token", discovery.Moved{}), target: atCursor, changes: moved(nil)},
		{name: "swap", command: swap, target: free, changes: moved(nil), misses: []doc{{"_id": "other"}}},
		{name: "swap under a lease", command: swap, target: atCursor, changes: refused},
		{name: "swap from another stamp", command: swap, target: free.with(doc{"cursorSequence": stamp(4)}), changes: refused},
		{name: "swap from another event", command: swap, target: free.with(doc{"cursorSequenceEventId": "d"}), changes: refused},
		{name: "first swap", command: first, target: subscribed, changes: moved(nil)},
		{name: "first swap too late", command: first, target: free, changes: refused},
	})
}

func TestRetireFixesTheSuccessorsStart(t *testing.T) {
	for revision, stored := range map[int64]doc{0: subscribed, 3: subscribed.with(doc{"pauseRevision": int64(3), "actions": bson.A{"earlier"}})} {
		stored = stored.with(doc{
			"cursorSequence": stamp(5), "cursorSequenceEventId": "e", "cursorCreatedAt": bson.DateTime(6), "cursorEventId": "l",
			"skipped": skippedField(progress.Skipped)[0].Value,
		})
		old := progress
		old.PauseRevision = revision
		db := newDatabase(t).insert(commands.Subscriptions, stored.with(doc{"_id": "other"}), stored)
		reply := db.run(commands.Retire(Subscription{ID: "s", PauseRevision: revision}, "$new")) // read before the cursors moved
		got, want := DecodeSubscription(reply.Document), Successor{"$new", old.Cursor, old.LegacyCursor, old.Skipped}
		if got.ID != "s" || !got.Paused || got.PauseRevision != revision+1 || !reflect.DeepEqual(got.Successor, want) {
			t.Errorf("got %+v", got)
		}
		earlier, _ := stored["actions"].(bson.A)
		action := bson.D{is("kind", "pause"), is("at", now), is("by", "group $new"), is("reason", "it replaces this group")}
		if again := db.run(commands.Retire(old, "rival")); again.Document != nil {
			t.Errorf("a rival that read revision %d retired it again", revision)
		}
		db.holds(commands.Subscriptions, stored.with(doc{"_id": "other"}), stored.with(doc{
			"paused": true, "pauseRevision": revision + 1, "successor": anyValue, "actions": append(earlier, action),
		}))
	}
}

func TestUnfinished(t *testing.T) {
	retrying, once := Policy{MaxRetries: 1}, Policy{Delivery: AtMostOnce}
	for _, c := range []struct {
		policy Policy
		last   Attempt
		want   bool
	}{
		{retrying, Attempt{}, true}, {retrying, Attempt{Status: Success}, false},
		{retrying, Attempt{Status: Error, Number: 1}, true}, {retrying, Attempt{Status: Error, Number: 2}, false},
		{retrying, Attempt{Status: Pending, LockToken: "expired"}, true},
		{once, Attempt{Status: Pending}, true}, {once, Attempt{Status: Pending, LockToken: "expired"}, false},
	} {
		if got := c.policy.Unfinished(c.last); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
