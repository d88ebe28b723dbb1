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
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/testguard"
	"github.com/fencepost-sim/fencepost/engine/idempotency/lease"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/sim/redissim"
)

// diary is a port that writes down what it is asked, and when.
type diary struct {
	*testing.T
	*port
	lease *lease.Single
	host  *host.Real
	// how long a request takes on its way, and its answer
	way, back map[redisport.LeaseVerb]time.Duration
	lost      func(redisport.LeaseVerb) bool // requests that do not arrive

	mu    sync.Mutex
	began time.Time
	text  bytes.Buffer
}

func (d *diary) note(format string, values ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(&d.text, "%8s  %s\n", time.Since(d.began).Truncate(time.Millisecond), fmt.Sprintf(format, values...))
}

func (d *diary) Run(ctx context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx) // go-redis sends nothing under a context that is done
	}
	verb := redisport.LeaseVerb(calls[0].Args[0])
	d.note("%s %s, for %s ms", verb, calls[0].Key, calls[0].Args[2])
	if d.loses(verb) {
		return nil, redissim.ErrLost
	}
	time.Sleep(d.way[verb])
	replies, err := d.port.Run(context.WithoutCancel(ctx), calls...)
	time.Sleep(d.back[verb])
	return replies, err
}

// work does a job under the lease that takes so long, unless it is told to stop, and writes down
// what it and its caller are told.
func (d *diary) work(takes time.Duration, meanwhile func()) {
	ctx, leave := context.WithTimeout(d.Context(), 12*time.Second)
	defer leave()
	err := d.lease.Do(ctx, func(ctx context.Context, _ uint64) error {
		time.Sleep(time.Microsecond) // what begins in the background at the same time comes first
		d.note("the work begins")
		meanwhile()
		stopped := context.AfterFunc(ctx, func() { d.note("the work is told to stop: %v", context.Cause(ctx)) })
		defer stopped()
		time.Sleep(takes)
		return ctx.Err()
	})
	d.note("the caller gets %v", err)
	d.host.Wait()
	d.note("all has ended")
}

func nothing() {}

// conversations are what can happen between the holder of a lease and Redis.
var conversations = []struct {
	name   string
	happen func(d *diary)
}{
	{"the work takes longer than its caller wants to wait", func(d *diary) { d.work(21*time.Second, nothing) }},
	{"one renewal does not arrive", func(d *diary) {
		d.lost = func(redisport.LeaseVerb) bool { return time.Since(d.began) == ttl/2 }
		d.work(11*time.Second, nothing)
	}},
	{"nothing arrives", func(d *diary) {
		d.cut()
		d.work(time.Second, nothing)
	}},
	{"nothing arrives from now on", func(d *diary) { d.work(9*time.Second, d.cut) }},
	{"the release does not arrive", func(d *diary) { d.work(time.Second, d.cut) }},
	{"a renewal hangs", func(d *diary) {
		d.way = map[redisport.LeaseVerb]time.Duration{redisport.Renew: time.Minute}
		d.work(9*time.Second, nothing)
	}},
	{"renewals take a while", func(d *diary) {
		d.way = map[redisport.LeaseVerb]time.Duration{redisport.Renew: time.Second}
		d.back = d.way
		d.work(12*time.Second, nothing)
	}},
	{"the release overtakes a renewal", func(d *diary) {
		d.way = map[redisport.LeaseVerb]time.Duration{redisport.Renew: 2 * time.Second}
		d.back = map[redisport.LeaseVerb]time.Duration{redisport.GiveUp: 2 * time.Second}
		d.work(6*time.Second, nothing)
	}},
	{"the lease passes to somebody else", func(d *diary) {
		for _, takes := range []time.Duration{11 * time.Second, time.Second} {
			var other *lease.Handle
			d.work(takes, func() {
				d.inner.Server.Flush()
				other = acquire(d.T, single(d.T, d.port))
			})
			release(d.T, other)
		}
	}},
	{"somebody else has the lease", func(d *diary) {
		other := acquire(d.T, single(d.T, d.port))
		d.work(time.Second, nothing)
		release(d.T, other)
	}},
	{"the lease is granted right before the work would be told to stop", func(d *diary) {
		d.back = map[redisport.LeaseVerb]time.Duration{redisport.Acquire: ttl - ttl/5 - time.Millisecond}
		d.work(time.Second, nothing)
	}},
	{"the lease is granted when the work would be told to stop, and the caller has gone", func(d *diary) {
		d.back = map[redisport.LeaseVerb]time.Duration{redisport.Acquire: ttl - ttl/5}
		ctx, leave := context.WithTimeout(d.Context(), time.Second)
		defer leave()
		_, err := d.lease.Acquire(ctx)
		d.note("the caller gets %v", err)
	}},
}

// cut lets nothing arrive any more.
func (d *diary) cut() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lost = func(redisport.LeaseVerb) bool { return true }
}

func (d *diary) loses(verb redisport.LeaseVerb) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lost != nil && d.lost(verb)
}

// TestTheConversationsOfAHolderAndRedis compares all that Redis is asked, and all that the work,
// its caller and OnError are told, with a file. To write it anew: go test -run Conversations
// -update.
func TestTheConversationsOfAHolderAndRedis(t *testing.T) {
	var got bytes.Buffer
	for _, c := range conversations {
		synctest.Test(t, func(t *testing.T) {
			d := &diary{T: t, port: modelled(), host: testguard.Host(t), began: time.Now()}
			s, err := lease.Over(d, "job", lease.Options{TTL: ttl, Host: d.host, OnError: func(err error) {
				d.note("reported: %v", err)
				panic(errors.New("a mistake of the user's"))
			}})
			if err != nil {
				t.Fatal(err)
			}
			d.lease = s
			c.happen(d)
			fmt.Fprintf(&got, "%s:\n%s\n", c.name, &d.text)
		})
	}
	golden.Compare(t, "testdata/conversations.txt", got.String())
}
