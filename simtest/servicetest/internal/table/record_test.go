//go:build fencepost_integration

package table

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"encoding/gob"
	"errors"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func TestMain(m *testing.M) { simtest.Main(m) }

// serveShop stores a random ID and a time. Its price depends on the order of two requests.
func serveShop(ctx context.Context, db *redis.Client, path string) error {
	if path == "/login" {
		return db.HSet(ctx, "session", "token", rand.Text(), "since", time.Now().Format(time.RFC3339), "user", "ada").Err()
	}
	price, err := db.HGet(ctx, "cart", "price").Int()
	if err != nil && !errors.Is(err, redis.Nil) {
		return err
	}
	if path == "/add" {
		return db.HSet(ctx, "cart", "price", price+100).Err()
	}
	return db.HSet(ctx, "cart", "price", price/2).Err()
}

func shopFlow(_ context.Context, client *http.Client) error {
	for _, path := range []string{"/login", "/add", "/discount"} {
		response, err := client.Post("http://api"+path, "", nil)
		if err != nil {
			return err
		}
		response.Body.Close()
	}
	return nil
}

func openShop(w *simtest.World) Test {
	address := simredis.New(w, simredis.Options{}).Addr()
	test := shop()
	test.App.Flow = shopFlow
	test.App.Funcs["api"] = func(ctx context.Context, _ *simtest.Process) error {
		db := redis.NewClient(&redis.Options{Addr: address, DisableIdentity: true})
		defer db.Close()
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := serveShop(ctx, db, r.URL.Path); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})}
		go server.ListenAndServe()
		<-ctx.Done()
		return server.Close()
	}
	test.Subject = crashtable.Subject{
		Workers:    test.App.Workers(),
		Helpers:    []string{traffic.Client, traffic.Observer},
		Rules:      history.Rules{Recovery: test.App.Recovery},
		Invariants: map[history.Guarantee]string{history.EndsAlike: "the run ends as its reference does"},
	}
	return test
}

func TestTheTapeTeachesWhatTheSimulationDoes(t *testing.T) {
	var probes []*probe
	live := &Table{}
	live.Open = func(w *simtest.World) (Test, error) {
		if live.probe != nil {
			probes = append(probes, live.probe)
		}
		return openShop(w), nil
	}
	if _, err := simtest.Explore(simtest.Options{Plan: "scene in-order"}, live.Build); err != nil {
		t.Fatal(err)
	}
	if *golden.Update {
		writeTape(t, probes)
	}
	taped := learnFromTape(t, shop(), nil)
	if !slices.Equal(taped.Report(), live.Report()) {
		t.Errorf("the tape gives the report\n%q, and the simulation\n%q", taped.Report(), live.Report())
	}
	if !slices.Equal(scenesOf(taped), scenesOf(live)) {
		t.Errorf("the tape gives the scenes\n%q, and the simulation\n%q", scenesOf(taped), scenesOf(live))
	}
}

func writeTape(t *testing.T, probes []*probe) {
	recorded := tape{}
	for _, p := range probes {
		for i := range p.Calls {
			p.Calls[i].Lines = nil // their paths depend on the machine
		}
		recorded[keyOf(p)] = p.Observation
	}
	var data bytes.Buffer
	zipped := gzip.NewWriter(&data)
	if err := errors.Join(gob.NewEncoder(zipped).Encode(recorded), zipped.Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(tapeFile, data.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
