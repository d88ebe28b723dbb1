package executor

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestBatcherMergesWhatArrivesWhileItWaits(t *testing.T) {
	type arrivals = []time.Duration
	for _, c := range []struct {
		name     string
		arrivals arrivals
		send     time.Duration
		busy     bool
		wanted   int    // the size for which a batch lingers, up to 20 ms
		want     string // time and size of each batch
	}{
		{"idle", arrivals{0, 3 * ms}, 2 * ms, false, 0, "0s:1 3ms:1"},
		{"behind a batch", arrivals{0, ms, 2 * ms}, 3 * ms, false, 0, "0s:1 3ms:2"},
		{"behind a slow batch", arrivals{0, ms, 2 * ms}, time.Second, false, 0, "0s:1 6ms:2"},
		{"behind two batches", arrivals{0, ms, 7 * ms}, 8 * ms, false, 0, "0s:1 6ms:1 12ms:1"},
		{"not busy", arrivals{0, 0, 0}, ms, false, 0, "0s:1 1ms:2"},
		{"busy", arrivals{0, 0, 0}, ms, true, 0, "0s:3"},
		{"full", make(arrivals, maxBatch+2), ms, false, 0, "0s:1 1ms:1 1ms:256"},
		{"lingers until its size", arrivals{0, ms, 2 * ms, 30 * ms}, ms, false, 3, "2ms:3 50ms:1"},
		{"has its size", arrivals{0}, ms, false, 1, "0s:1"},
	} {
		with(t, c.name, unordered, func(r *rig) {
			var b batcher[int]
			var batches []string
			sent := map[int]bool{}
			r.together(len(c.arrivals), func(i int) {
				if c.arrivals[i] > 0 {
					r.sleep(c.arrivals[i])
				}
				linger := func() { b.awaitSize(r.Process, c.wanted, 20*ms) }
				b.do(r.Process, i, c.busy, linger, func(batch []int) {
					batches = append(batches, fmt.Sprintf("%v:%d", r.Now(), len(batch)))
					r.sleep(c.send)
					for _, request := range batch {
						sent[request] = true
					}
				})
				equal(r, "sent on return", sent[i], true)
			})
			want := strings.Fields(c.want)
			slices.Sort(want)
			slices.Sort(batches)
			equal(r, "batches", fmt.Sprint(batches), fmt.Sprint(want))
			r.takes(0, func() { b.awaitSize(r.Process, 2, time.Second) })
		})
	}
}

func TestBatcherReleasesItsWaitersAfterAPanic(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		var b batcher[int]
		r.together(2, func(i int) {
			_ = r.Supervise(func() error { b.do(r.Process, i, true, nil, func([]int) { panic("in the store") }); return nil })
		})
		equal(r, "reports", len(r.reports), 1)
	})
}
