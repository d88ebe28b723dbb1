package lease_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency/lease"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

// transcript is a port that logs each call with its time.
type transcript struct {
	*testing.T
	*port
	lease                    *lease.Single
	host                     *host.Real
	requestDelay, replyDelay map[redisport.LeaseVerb]time.Duration
	lost                     func(redisport.LeaseVerb) bool // selects the requests to drop

	mu    sync.Mutex
	start time.Time
	text  bytes.Buffer
}

func (d *transcript) logf(format string, values ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(&d.text, "%8s  %s\n", time.Since(d.start).Truncate(time.Millisecond), fmt.Sprintf(format, values...))
}

func (d *transcript) Run(ctx context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx) // like go-redis
	}
	verb := redisport.LeaseVerb(calls[0].Args[0])
	d.logf("%s %s, for %s ms", verb, calls[0].Key, calls[0].Args[2])
	if d.loses(verb) {
		return nil, redissim.ErrLost
	}
	time.Sleep(d.requestDelay[verb])
	replies, err := d.port.Run(context.WithoutCancel(ctx), calls...)
	time.Sleep(d.replyDelay[verb])
	return replies, err
}

// work runs a job of the given duration under the lease, and logs its cancellation and result.
func (d *transcript) work(takes time.Duration, meanwhile func()) {
	ctx, cancel := context.WithTimeout(d.Context(), 12*time.Second)
	defer cancel()
	err := d.lease.Do(ctx, func(ctx context.Context, _ uint64) error {
		time.Sleep(time.Microsecond) // let simultaneous background tasks log first
		d.logf("the work begins")
		meanwhile()
		stopped := context.AfterFunc(ctx, func() { d.logf("the work is told to stop: %v", context.Cause(ctx)) })
		defer stopped()
		time.Sleep(takes)
		return ctx.Err()
	})
	d.logf("the caller gets %v", err)
	d.host.Wait()
	d.logf("all has ended")
}

func noop() {}

// scenarios script the interactions of a holder and Redis. The golden file has their names.
var scenarios = []struct {
	name string
	run  func(d *transcript)
}{
	{"the work takes longer than its caller wants to wait", func(d *transcript) { d.work(21*time.Second, noop) }},
	{"one renewal does not arrive", func(d *transcript) {
		d.lost = func(redisport.LeaseVerb) bool { return time.Since(d.start) == ttl/2 }
		d.work(11*time.Second, noop)
	}},
	{"nothing arrives", func(d *transcript) {
		d.cut()
		d.work(time.Second, noop)
	}},
	{"nothing arrives from now on", func(d *transcript) { d.work(9*time.Second, d.cut) }},
	{"the release does not arrive", func(d *transcript) { d.work(time.Second, d.cut) }},
	{"a renewal hangs", func(d *transcript) {
		d.requestDelay = map[redisport.LeaseVerb]time.Duration{redisport.Renew: time.Minute}
		d.work(9*time.Second, noop)
	}},
	{"renewals take a while", func(d *transcript) {
		d.requestDelay = map[redisport.LeaseVerb]time.Duration{redisport.Renew: time.Second}
		d.replyDelay = d.requestDelay
		d.work(12*time.Second, noop)
	}},
	{"the release overtakes a renewal", func(d *transcript) {
		d.requestDelay = map[redisport.LeaseVerb]time.Duration{redisport.Renew: 2 * time.Second}
		d.replyDelay = map[redisport.LeaseVerb]time.Duration{redisport.GiveUp: 2 * time.Second}
		d.work(6*time.Second, noop)
	}},
	{"the lease passes to somebody else", func(d *transcript) {
		for _, takes := range []time.Duration{11 * time.Second, time.Second} {
			var other *lease.Handle
			d.work(takes, func() {
				d.inner.Server.Flush()
				other = acquire(d.T, single(d.T, d.port))
			})
			release(d.T, other)
		}
	}},
	{"somebody else has the lease", func(d *transcript) {
		other := acquire(d.T, single(d.T, d.port))
		d.work(time.Second, noop)
		release(d.T, other)
	}},
	{"the lease is granted right before the work would be told to stop", func(d *transcript) {
		d.replyDelay = map[redisport.LeaseVerb]time.Duration{redisport.Acquire: ttl - ttl/5 - time.Millisecond}
		d.work(time.Second, noop)
	}},
	{"the lease is granted when the work would be told to stop, and the caller has gone", func(d *transcript) {
		d.replyDelay = map[redisport.LeaseVerb]time.Duration{redisport.Acquire: ttl - ttl/5}
		ctx, cancel := context.WithTimeout(d.Context(), time.Second)
		defer cancel()
		_, err := d.lease.Acquire(ctx)
		d.logf("the caller gets %v", err)
	}},
}

// cut drops all further requests.
func (d *transcript) cut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lost = func(redisport.LeaseVerb) bool { return true }
}

func (d *transcript) loses(verb redisport.LeaseVerb) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lost != nil && d.lost(verb)
}

// The golden file has every Redis call, cancellation, result and reported error. To regenerate it,
// run go test -run RedisCallsMatchGolden -update.
func TestRedisCallsMatchGolden(t *testing.T) {
	var got bytes.Buffer
	for _, c := range scenarios {
		synctest.Test(t, func(t *testing.T) {
			d := &transcript{T: t, port: newModel(), host: testguard.Host(t), start: time.Now()}
			s, err := lease.Over(d, "job", lease.Options{TTL: ttl, Host: d.host, OnError: func(err error) {
				d.logf("reported: %v", err)
				panic(errors.New("a mistake of the user's"))
			}})
			if err != nil {
				t.Fatal(err)
			}
			d.lease = s
			c.run(d)
			fmt.Fprintf(&got, "%s:\n%s\n", c.name, &d.text)
		})
	}
	golden.Compare(t, "testdata/conversations.txt", got.String())
}
