package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// A crash leaves a delivery incomplete right after it was created, or after one of its attempts has
// ended. So recovery can find it among the latest of those, however many others wait.

// topicsPerSort stays below the 200 index ranges that a server merges without sorting them.
const topicsPerSort = 100

// RecentChanges are the queries for the newest pending deliveries, and for the attempts that have
// failed and succeeded last. With byKey, a further one finds the deliveries on which an operator
// has given up last, which frees their keys. Each finds up to limit.
func (c *Commands) RecentChanges(topics []string, byKey bool, limit int, table *sizes.Table) []store.Command {
	latest := func(collection, index, by string, filter ...bson.E) store.Command {
		return store.Command{
			Point: protocol.ReconcileAttempts, Kind: store.Find, Collection: collection, Hint: index,
			Filter: append(bson.D{c.ofGroup}, filter...), Sort: bson.D{is(by, int32(-1))}, Limit: int64(limit),
			Projection: Ascending("deliveryId", "status", "topic", OrderingKey),
		}
	}
	var queries []store.Command
	// No index has the end of attempts, but they are claimed in the order of their due dates. Only
	// a skipped one ends before it is due.
	for some := range sizes.Chunk(table, sizes.RecentTopics, topicsPerSort, topics) {
		queries = append(queries,
			latest(c.Deliveries, IndexEnded, "updatedAt", in("topic", some), isPending, is("expiresAt", absent)),
			latest(c.History, IndexDue, "nextAttemptAt", in("topic", some), is("status", Error), reached("nextAttemptAt")),
			latest(c.History, IndexDue, "nextAttemptAt", in("topic", some), is("status", Success)))
		if byKey {
			queries = append(queries,
				latest(c.Deliveries, IndexEnded, "updatedAt", in("topic", some), is("status", Error), is("expiresAt", absent)))
		}
	}
	return queries
}
