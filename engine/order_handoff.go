package engine

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// handOff records the success of a prefetched attempt and claims the next one, with one ordered
// command: an ordered topic's rate is bound by its durable writes. The next handler starts only
// if both matched. Otherwise its claim is released, and the success is left to be sent alone.
func (x *execution) handOff(next *execution) (done bool) {
	w, p := x.workers, &x.topic.prefetch
	// Until then nobody can reap x, so a delayed command cannot claim past a failed attempt.
	inTime := is("$expr", bson.D{is("$lt", bson.A{"$$NOW", p.leased})})
	x.sent = true
	reply, err := w.run(w.context, store.Command{
		Point: protocol.OrderHandoff, Kind: store.Update, Collection: w.collections.history,
		Hint: indexID,
		Statements: []store.Statement{ // for Multi, see insertDelivery
			{Filter: x.fence(), Pipeline: completion(statusSuccess, nil), Multi: true},
			{
				Filter:   claimable(is("_id", next.attempt.id), is("$and", bson.A{bson.D{inTime}})),
				Pipeline: next.newLease(x.owner, nil), Multi: true,
			},
		},
	})
	switch {
	case err != nil:
		w.report(err)
		w.report(w.doubts.settle(w.context, err, next.release))
	case reply.Matched < 2:
		next.refuse(w.context)
	default:
		x.acknowledged(reply.Time)
		x.next = next
		p.streak++
		w.work.rounds++
		return true
	}
	*p = prefetch{}
	return false
}
