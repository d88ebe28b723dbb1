package sim_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/sim"
)

// Two processes write from several goroutines, each driven by a ticker.
func TestUserCodeRunsInVirtualTime(t *testing.T) {
	var first string
	for run := range 3 {
		bubble.Run(func() {
			w, err := sim.New(sim.Config{InBubble: true})
			if err != nil {
				t.Fatal(err)
			}
			clients := mongodriver.In(w)
			for _, name := range []string{"a", "b"} {
				w.Go(name, func(ctx context.Context, p *sim.Process) error {
					client, err := clients.Connect(p)
					if err != nil {
						return err
					}
					collection := client.Database(sim.Database).Collection("ticks")
					var all sync.WaitGroup
					for i := range 3 {
						all.Go(func() {
							ticker := time.NewTicker(time.Second)
							defer ticker.Stop()
							for n := range 5 {
								<-ticker.C
								if _, err := collection.InsertOne(ctx, bson.D{{
									Key: "_id", Value: name + string(rune('0'+i)) + string(rune('0'+n)),
								}}); err != nil {
									t.Error(err)
								}
							}
						})
					}
					all.Wait()
					return nil
				})
			}
			j := w.Run()
			if written := len(w.Documents("ticks")); written != 30 || w.Now() < 5*time.Second || w.Now() > 6*time.Second {
				t.Errorf("%d documents after %v", written, w.Now())
			}
			if run == 0 {
				first = j.Hash()
			} else if hash := j.Hash(); hash != first {
				t.Errorf("run %d: %s, not %s", run, hash, first)
			}
		})
	}
}

// The panic comes when the store is requested, before a handler can use it.
func TestGuardStoresPanicInBubble(t *testing.T) {
	for name, use := range map[string]func(p *sim.Process){
		"Process.Redis":    func(p *sim.Process) { p.Redis() },
		"Process.Postgres": func(p *sim.Process) { p.Postgres() },
	} {
		bubble.Run(func() {
			w, err := sim.New(sim.Config{InBubble: true})
			if err != nil {
				t.Fatal(err)
			}
			message := ""
			w.Add("a", func(_ context.Context, p *sim.Process) error {
				defer func() { message = fmt.Sprint(recover()) }()
				use(p)
				return nil
			})
			w.Run()
			if !strings.Contains(message, name) || !strings.Contains(message, "redistest.NewMemory") {
				t.Errorf("%s: %q", name, message)
			}
		})
	}
}
