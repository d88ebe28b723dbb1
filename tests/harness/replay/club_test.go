//go:build fencepost_integration

package replay

// A club on Redis whose flow can end in many ways. Release 87a66d5b wrote the lines for its
// outcomes, and kept plans for them: do not edit or rename this file.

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

func openClub(w *simtest.World) servicetest.Service {
	addr := simredis.New(w, simredis.Options{}).Addr()
	api := func(ctx context.Context, _ *simtest.Process) error { return serveClub(ctx, addr) }
	return servicetest.Service{
		Funcs:    map[string]func(context.Context, *simtest.Process) error{"api": api},
		Flow:     visitClub,
		Hosts:    []string{"mail.example"},
		Recovery: 6 * time.Second,
	}
}

func visitClub(_ context.Context, client *http.Client) error {
	for _, path := range []string{"/join", "/book", "/leave"} {
		response, err := client.Post("http://api"+path, "", nil)
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New("the club refuses: " + response.Status)
		}
	}
	return nil
}

func serveClub(stop context.Context, addr string) error {
	ctx := context.Background()
	db := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DisableIdentity: true})
	steps := map[string]func(context.Context, *redis.Client) error{"/join": joinClub, "/book": bookCourt, "/leave": leaveClub}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch err := steps[r.URL.Path](ctx, db); {
		case errors.Is(err, redis.Nil):
			w.WriteHeader(http.StatusForbidden)
		case err != nil:
			w.WriteHeader(http.StatusInternalServerError)
		}
	})}
	go server.ListenAndServe()
	<-stop.Done()
	return server.Shutdown(ctx)
}

// joinClub may lose the member's status, without which no later step is accepted, and the mail.
func joinClub(ctx context.Context, db *redis.Client) error {
	if isNew, err := db.HSetNX(ctx, "member", "name", "ada").Result(); !isNew {
		return err
	}
	if err := db.HSet(ctx, "member", "status", "active", "plan", "gold").Err(); err != nil {
		return err
	}
	return post("mail.example/welcome")
}

// bookCourt books again for each repeat, and may undo a leave that overtakes it.
func bookCourt(ctx context.Context, db *redis.Client) error {
	status, err := db.HGet(ctx, "member", "status").Result()
	if err != nil {
		return err
	}
	if err := db.RPush(ctx, "bookings", `{"court": "north", "sport": "tennis"}`).Err(); err != nil {
		return err
	}
	return db.HSet(ctx, "member", "status", status).Err()
}

// leaveClub tries its refund in the background, for longer than an error burst lasts.
func leaveClub(ctx context.Context, db *redis.Client) error {
	go func() {
		for range 7 {
			time.Sleep(300 * time.Millisecond)
			if db.Set(ctx, "refund", `{"kind": "fee", "state": "due"}`, 0).Err() == nil {
				return
			}
		}
	}()
	return db.HSet(ctx, "member", "status", "gone").Err()
}
