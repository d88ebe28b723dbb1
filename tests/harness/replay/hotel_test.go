//go:build fencepost_integration

package replay

// A hotel on Redis with a bug for each shape of a finding's name, except that of a rollout. Release
// c1d4c9e5 wrote the lines for them, and kept plans: do not edit or rename this file.

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

func openHotel(w *simtest.World) servicetest.Service {
	addr := simredis.New(w, simredis.Options{}).Addr()
	connect := func() hotel {
		return hotel{redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DisableIdentity: true})}
	}
	return servicetest.Service{
		Funcs: map[string]func(context.Context, *simtest.Process) error{
			"api":    func(ctx context.Context, _ *simtest.Process) error { return connect().serve(ctx) },
			"worker": func(ctx context.Context, _ *simtest.Process) error { return connect().bill(ctx) },
		},
		Flow:     stayAtHotel,
		Hosts:    []string{"mail.example", "bank.example", "kitchen.example"},
		Recovery: 3 * time.Second,
	}
}

func stayAtHotel(_ context.Context, client *http.Client) error {
	for _, path := range []string{"/reserve", "/unlock", "/guests/7/dine", "/quote", "/checkout"} {
		response, err := client.Post("http://api"+path, "", nil)
		if err != nil {
			return err
		}
		response.Body.Close()
	}
	return nil
}

type hotel struct{ db *redis.Client }

func (h hotel) serve(stop context.Context) error {
	ctx := context.Background()
	steps := map[string]func(context.Context) error{
		"/reserve": h.reserve, "/quote": h.quote, "/unlock": h.unlock, "/guests/7/dine": h.dine, "/checkout": h.checkOut,
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := steps[r.URL.Path](ctx); err != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})}
	go server.ListenAndServe()
	<-stop.Done()
	return server.Shutdown(ctx)
}

// reserve takes its first write for proof of all that follows.
func (h hotel) reserve(ctx context.Context) error {
	if isNew, err := h.db.HSetNX(ctx, "guest", "status", "present").Result(); !isNew {
		return err
	}
	if err := h.db.HSet(ctx, "room:12", "view", "sea").Err(); err != nil {
		return err
	}
	if err := h.db.SAdd(ctx, "arrivals", "ada").Err(); err != nil {
		return err
	}
	return post("mail.example/confirm")
}

// quote stores another rate if its read fails, and may undo a checkout that overtakes it.
func (h hotel) quote(ctx context.Context) error {
	status, err := h.db.HGet(ctx, "guest", "status").Result()
	if err != nil {
		return h.db.HSet(ctx, "guest", "rate", "standard").Err()
	}
	return h.db.HSet(ctx, "guest", "status", status, "rate", "reduced").Err()
}

// unlock fails for ever once it has stopped between its writes, which leaves the usual records.
func (h hotel) unlock(ctx context.Context) error {
	isFree, err := h.db.SetNX(ctx, "door", "busy", time.Hour).Result()
	if err != nil {
		return err
	}
	if !isFree {
		return errors.New("the door is busy")
	}
	return h.db.Del(ctx, "door").Err()
}

// dine orders again for each repeat, and gives up its notice to the kitchen in an outage.
func (h hotel) dine(ctx context.Context) error {
	if err := h.db.RPush(ctx, "meals", `{"dish": "soup"}`).Err(); err != nil {
		return err
	}
	for range 2 {
		if post("kitchen.example/orders") == nil {
			break
		}
	}
	return nil
}

func (h hotel) checkOut(ctx context.Context) error {
	if err := h.db.HSet(ctx, "guest", "status", "gone").Err(); err != nil {
		return err
	}
	return h.db.HSetNX(ctx, "bill", "state", "due").Err()
}

// bill may repeat what it does before it marks the bill as paid, and lose what it does afterwards.
func (h hotel) bill(stop context.Context) error {
	ctx := context.Background()
	for stop.Err() == nil {
		time.Sleep(time.Second)
		if h.db.HGet(ctx, "bill", "state").Val() != "due" || post("bank.example/charge") != nil {
			continue
		}
		if h.db.RPush(ctx, "ledger", `{"kind": "charge"}`).Err() != nil {
			continue
		}
		if h.db.HSet(ctx, "bill", "state", "paid").Err() != nil {
			continue
		}
		_ = post("mail.example/receipt")
	}
	return nil
}
