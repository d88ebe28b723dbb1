package discovery

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

var scripts = map[string][]publication{
	"stragglers":   {{1, 1, false}, {1, 1, false}, {1, 5, false}, {2, 2, false}, {8, 8, false}},
	"transactions": {{1, 13, true}, {2, 2, false}, {9, 13, true}, {10, 10, false}, {12, 12, false}},
}

// run scans every three ticks, until every event has a delivery and the cursor has passed it.
func run(script []publication, config Config, stuck bool, plan map[int]fault) (calls int, violation string) {
	w := &world{clock: bson.Timestamp{T: epoch}, stuck: stuck}
	if stuck {
		w.clock.T += 1000
	}
	for _, p := range script {
		w.events = append(w.events, storedEvent{publication: p})
	}
	w.rival = &replica{world: w, feed: Feed{Config: config}}
	r := &replica{world: w, feed: Feed{Config: config}, plan: plan}
	open := func(e storedEvent) bool { return !e.delivered || !w.stored.Cursor.Passed(e.Position()) }
	for w.violation == "" && slices.ContainsFunc(w.events, open) {
		for range 3 {
			w.tick()
		}
		for again := true; again; again = r.pass() {
			if r.calls > 500 {
				return r.calls, "no progress"
			}
		}
	}
	return r.calls, w.violation
}

// Injects every fault at every call, combined with every fault at every later call.
func TestNoPairOfFaultsLosesOrReordersAnEvent(t *testing.T) {
	for name, script := range scripts {
		for variant := range 12 {
			page, ordered, stuck := 1+variant%3, variant/3%2 == 1, variant >= 6
			t.Run(fmt.Sprintf("%s, page %d, ordered %v, stuck %v", name, page, ordered, stuck), func(t *testing.T) {
				if page != 2 {
					long.Only(t)
				}
				t.Parallel()
				config := Config{Ordered: ordered, Page: page, IndexPage: page, Poll: 3 * time.Second}
				plan, runs := map[int]fault{}, 0
				var extend func(after int)
				extend = func(after int) {
					calls, violation := run(script, config, stuck, plan)
					if runs++; violation != "" {
						t.Fatalf("%s; faults by call: %v", violation, plan)
					}
					for call := after + 1; call <= calls && len(plan) < 2; call++ {
						for kind := none + 1; kind < faultKinds; kind++ {
							plan[call] = kind
							extend(call)
						}
						delete(plan, call)
					}
				}
				extend(0)
				t.Logf("%d runs", runs)
			})
		}
	}
}

func TestNotificationsAreBounded(t *testing.T) {
	var f Feed
	for range maxNoticed + 5 {
		f.Notice(Position{})
	}
	if len(f.noticed) != maxNoticed {
		t.Errorf("%d are kept, want %d", len(f.noticed), maxNoticed)
	}
}
