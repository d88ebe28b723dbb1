package engine

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// doubts are the claims and leases that were asked for without an answer, and that the database
// does not have. Their commands may still be on the way: the database can run them after their
// worker has given up and gone on. Then nobody would know that they are held, so they are given
// back again and again, until they can arrive no more.
type doubts struct {
	*core
	work     *work
	list     []doubt
	settling bool // a task goes through the list, and only one
}

type doubt struct {
	until    time.Duration // monotonic time from which on it arrives no more
	giveBack giveBack
}

// giveBack gives something back by its token. It tells whether the database had it.
type giveBack func(ctx context.Context) (held bool, err error)

// latestArrival is how long a command can be on its way. The server ends what it runs for a client
// that has gone (MongoDB manual, "db.killOp()"); the rest is for what waits to be read by a server
// that stands still.
const latestArrival = time.Minute

// settle gives back at once what was asked for with an error, and again later if it may still
// arrive.
func (d *doubts) settle(ctx context.Context, asked error, giveBack giveBack) error {
	held, err := giveBack(ctx)
	if !held && errors.Is(asked, store.ErrUnknownOutcome) {
		d.add(giveBack)
	}
	return err
}

func (d *doubts) add(giveBack giveBack) {
	d.list = append(d.list, doubt{d.host.Monotonic() + latestArrival, giveBack})
	if !d.settling {
		d.settling = true
		d.task("doubts", d.settleLate)
	}
}

// settleLate ends when there is no doubt left, or with the engine. It looks twice within the
// shortest lease that a claim can get.
func (d *doubts) settleLate() {
	interval := max(shortestPause, d.options.LockTimeout/20)
	for len(d.list) > 0 {
		_ = d.host.Sleep(d.open, interval)
		_ = d.supervise(d.pass)
		if d.closing {
			d.list = nil
		}
	}
	d.settling = false
}

// pass gives all back once, the latest first: after an outage there can be thousands, and it is the
// last few that can still arrive. What has arrived long ago is over by itself.
func (d *doubts) pass() error {
	now := d.host.Monotonic()
	d.list = slices.DeleteFunc(d.list, func(doubt doubt) bool { return now-doubt.until >= d.options.LockTimeout })
	for i := len(d.list) - 1; i >= 0; i-- { // others add to its end meanwhile
		held, err := d.list[i].giveBack(d.context)
		if err != nil {
			return err
		}
		if held {
			d.work.suspect()
		}
		if held || d.host.Monotonic() >= d.list[i].until {
			d.list = slices.Delete(d.list, i, i+1)
		}
	}
	return nil
}
