package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/port"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol/record"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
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
	inst    *world.Instance
}

var _ redisport.Port = (*simulatedRedis)(nil)

var redisPeer = &world.Peer{Lost: redissim.ErrLost, Refused: func(kind string) error {
	return fmt.Errorf("%w: NOPERM this user has no permissions to run %s", redisport.ErrRefused, kind)
}}

func (r *simulatedRedis) roundTrip(ctx context.Context, kind string, apply func(c world.Call, between func()) (int64, error)) error {
	r.inst.Check()
	if ctx.Err() != nil {
		return context.Cause(ctx) // go-redis sends nothing under a context that is done
	}
	c := r.inst.NewCall(redisPeer, port.Message{Point: "redis." + kind, Kind: kind})
	c.Apply = func(between func()) (int64, error) { return apply(c, between) }
	return c.Exchange()
}

// Run implements redisport.Port.
func (r *simulatedRedis) Run(ctx context.Context, calls ...redisport.Call) (replies []redisport.Reply, err error) {
	err = r.roundTrip(ctx, calls[0].Script.Name, func(c world.Call, between func()) (_ int64, err error) {
		for i := 0; i < len(calls) && err == nil; i++ {
			if i > 0 {
				between() // the calls are not atomic together
			}
			var reply redisport.Reply
			reply, err = r.process.world.script(c, calls[i])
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
func (w *World) script(c world.Call, call redisport.Call) (reply redisport.Reply, err error) {
	if w.config.Script != nil {
		reply, err = w.config.Script(w.redis.Server, w.core.ServerNow(), &call)
	} else {
		var replies []redisport.Reply
		if replies, err = w.redis.Run(w.core.ServerNow(), call); err == nil {
			reply = replies[0]
		}
	}
	w.core.RecordTask(journal.ScriptRan, c.Task, &journal.Script{
		Point: c.Point, Name: call.Script.Name, Key: call.Key, Arguments: call.Args, Reply: reply, Error: world.ErrorText(err),
	})
	w.recordClaim(c.Author(), call.Key)
	return reply, err
}

// recordClaim records the claim in the journal if it has changed.
func (w *World) recordClaim(by world.Author, key string) {
	found, before := w.redis.Record(w.core.ServerNow(), key), w.redis.known[key]
	if equalRecords(found, before) {
		return
	}
	if !slices.Contains(w.redis.keys, key) {
		w.redis.keys = append(w.redis.keys, key)
	}
	w.redis.known[key] = found
	kind, write := journal.Deleted, &journal.Write{Point: by.Point, Collection: RedisCollection, Key: key}
	if found.State != record.Absent {
		kind, write.Document = journal.Wrote, claimDocument(found)
	}
	w.core.Record(journal.Event{Kind: kind, Process: by.Process, Task: by.Task, Data: write})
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
	err = r.roundTrip(ctx, "scan", func(c world.Call, _ func()) (_ int64, err error) {
		page, err = r.process.world.redis.Scan(r.process.world.core.ServerNow(), scan)
		return int64(len(page.Keys)), err
	})
	if err != nil {
		return redisport.Page{}, err
	}
	return page, nil
}

// Check implements redisport.Port.
func (r *simulatedRedis) Check(ctx context.Context) error {
	return r.roundTrip(ctx, "check", func(c world.Call, _ func()) (int64, error) { return 0, r.process.world.redis.Check() })
}
