//go:build fencepost_integration

package fixes_test

// The service around each example: an API with one request, and perhaps a worker.

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

type task func(ctx context.Context, db *pgx.Conn) error

type program struct {
	handle func(ctx context.Context, db *pgx.Conn, id string) error
	// poll is nil if the program has no worker.
	poll task
}

func (p program) service(url string) servicetest.Service {
	processes := map[string]func(context.Context, *simtest.Process) error{
		"api": func(stop context.Context, _ *simtest.Process) error { return p.serve(stop, url) },
	}
	if p.poll != nil {
		processes["worker"] = func(stop context.Context, _ *simtest.Process) error {
			for ; stop.Err() == nil; time.Sleep(2 * time.Second) {
				_ = p.poll.run(url) // the next poll tries again
			}
			return nil
		}
	}
	return servicetest.Service{
		Funcs: processes,
		Flow: func(_ context.Context, client *http.Client) error {
			_, err := client.Post("http://api/orders?id=book", "", nil)
			return err
		},
		Hosts:           []string{"mail.example"},
		IdempotencyKeys: map[string]string{"mail.example": "Idempotency-Key"},
		Recovery:        10 * time.Second,
	}
}

func (p program) serve(stop context.Context, url string) error {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var handle task = func(ctx context.Context, db *pgx.Conn) error { return p.handle(ctx, db, r.FormValue("id")) }
		if err := handle.run(url); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})}
	go server.ListenAndServe()
	<-stop.Done()
	return server.Shutdown(context.Background())
}

func (t task) run(url string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	db, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer db.Close(ctx)
	return t(ctx, db)
}

func sendMail(ctx context.Context, id string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://mail.example/send", nil)
	if err != nil {
		return err
	}
	request.Header.Set("Idempotency-Key", id)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}
