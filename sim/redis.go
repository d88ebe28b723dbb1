package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency/record"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim/internal/port"
	"github.com/fencepost-sim/fencepost/sim/journal"
	"github.com/fencepost-sim/fencepost/sim/redissim"
)

// RedisCollection is the journal's collection for Redis claims.
const RedisCollection = "redis"

// RedisPoints are the injection points of the guards' Redis calls.
var RedisPoints = []string{
	"redis.check", redisPoint(redisport.Claim), redisPoint(redisport.Extend), redisPoint(redisport.Complete),
	redisPoint(redisport.Release), redisPoint(redisport.Lease), "redis.scan", redisPoint(redisport.Sweep),
}

func redisPoint(script *redisport.Script) string { return "redis." + script.Name }

// redisServer is a world's Redis, with its claims as last recorded in the journal.
type redisServer struct {
	*redissim.Server
	keys  []string // in the order in which they were first written
	known map[string]record.Record
}

func newRedisServer(seed uint64) redisServer {
	return redisServer{Server: redissim.New(redissim.Options{Seed: seed}), known: map[string]record.Record{}}
}

// Redis returns the connection of this process to Redis. It panics in a world with Config.InBubble.
func (p *Process) Redis() redisport.Port {
	p.world.panicInBubble("Process.Redis")
	return &simulatedRedis{p, p.instance}
}

// simulatedRedis is one incarnation's connection to Redis.
type simulatedRedis struct {
	process *Process
	inst    *instance
}

var _ redisport.Port = (*simulatedRedis)(nil)

var redisPeer = &peer{lost: redissim.ErrLost, refused: func(kind string) error {
	return fmt.Errorf("%w: NOPERM this user has no permissions to run %s", redisport.ErrRefused, kind)
}}

func (r *simulatedRedis) roundTrip(ctx context.Context, kind string, apply func(c call, between func()) (int64, error)) error {
	if r.inst.dead {
		panic(host.Killed{})
	}
	if ctx.Err() != nil {
		return context.Cause(ctx) // go-redis sends nothing under a context that is done
	}
	c := call{r.process.world, r.process.world.current, redisPeer, port.Message{Point: "redis." + kind, Kind: kind}}
	c.Apply = func(between func()) (int64, error) { return apply(c, between) }
	return c.exchange()
}

// Run implements redisport.Port.
func (r *simulatedRedis) Run(ctx context.Context, calls ...redisport.Call) (replies []redisport.Reply, err error) {
	err = r.roundTrip(ctx, calls[0].Script.Name, func(c call, between func()) (_ int64, err error) {
		for i := 0; i < len(calls) && err == nil; i++ {
			if i > 0 {
				between() // the calls are not atomic together
			}
			var reply redisport.Reply
			reply, err = c.script(calls[i])
			replies = append(replies, reply)
		}
		return int64(len(replies)), err
	})
	if err != nil {
		return nil, err
	}
	return replies, nil
}

// script runs one script on the server.
func (c call) script(call redisport.Call) (reply redisport.Reply, err error) {
	w := c.world
	if w.config.Script != nil {
		reply, err = w.config.Script(w.redis.Server, w.ServerNow(), &call)
	} else {
		var replies []redisport.Reply
		if replies, err = w.redis.Run(w.ServerNow(), call); err == nil {
			reply = replies[0]
		}
	}
	w.recordTask(journal.ScriptRan, c.task, &journal.Script{
		Point: c.Point, Name: call.Script.Name, Key: call.Key, Arguments: call.Args, Reply: reply, Error: errorText(err),
	})
	w.recordClaim(c.author(), call.Key)
	return reply, err
}

// recordClaim records the claim in the journal if it has changed.
func (w *World) recordClaim(by author, key string) {
	found, before := w.redis.Record(w.ServerNow(), key), w.redis.known[key]
	if equalRecords(found, before) {
		return
	}
	if !slices.Contains(w.redis.keys, key) {
		w.redis.keys = append(w.redis.keys, key)
	}
	w.redis.known[key] = found
	kind, write := journal.Deleted, &journal.Write{Point: by.point, Collection: RedisCollection, Key: key}
	if found.State != record.Absent {
		kind, write.Document = journal.Wrote, claimDocument(found)
	}
	w.record(journal.Event{Kind: kind, Process: by.process, Task: by.task, Data: write})
}

func equalRecords(a, b record.Record) bool {
	payloads := slices.Equal(a.Result.Payload, b.Result.Payload)
	a.Result.Payload, b.Result.Payload = nil, nil
	return payloads && fmt.Sprint(a) == fmt.Sprint(b)
}

func claimDocument(r record.Record) bson.D {
	return bson.D{
		{Key: "state", Value: string(rune(r.State))},
		{Key: "token", Value: r.Token.String()},
		{Key: "fence", Value: int64(r.Fence)},
		{Key: "leaseUntil", Value: bson.DateTime(r.LeaseUntil)},
		{Key: "expires", Value: bson.DateTime(r.Expires)},
	}
}

// failOverRedis promotes a replica that lacks the last writes.
func (w *World) failOverRedis(writes int, clock time.Duration) {
	switch writes {
	case 0:
		writes = 1
	case faults.All:
		w.redis.Flush() // the replica is empty
	}
	w.redis.Failover(writes, clock)
	for _, key := range w.redis.keys {
		w.recordClaim(noAuthor, key)
	}
}

// Scan implements redisport.Port.
func (r *simulatedRedis) Scan(ctx context.Context, scan redisport.Scan) (page redisport.Page, err error) {
	err = r.roundTrip(ctx, "scan", func(c call, _ func()) (_ int64, err error) {
		page, err = c.world.redis.Scan(c.world.ServerNow(), scan)
		return int64(len(page.Keys)), err
	})
	if err != nil {
		return redisport.Page{}, err
	}
	return page, nil
}

// Check implements redisport.Port.
func (r *simulatedRedis) Check(ctx context.Context) error {
	return r.roundTrip(ctx, "check", func(c call, _ func()) (int64, error) { return 0, c.world.redis.Check() })
}
