// Command drawnworker is a generator of workers whose true verdict is known, for the tests of
// "simrun table --worker". A seed draws a bug, or none, and independently its spelling: the store,
// the queue, its neighbours and the handler. Settings such as bug=no-key or store=redis replace
// what was drawn.
//
//	drawnworker describe SEED [SETTING...]   prints the draw and its verdict as JSON
//	drawnworker setup SEED [SETTING...]      creates the tables of PostgreSQL
//	drawnworker work SEED [SETTING...]
//	drawnworker publish SEED [SETTING...]
//
// When the table misjudges a real worker, add the dimension in which that worker differs.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
)

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: drawnworker describe|setup|work|publish SEED [SETTING...]")
	}
	d, err := newDraw(args[1], args[2:])
	if err != nil {
		return err
	}
	if args[0] == "describe" {
		return json.NewEncoder(os.Stdout).Encode(d.describe())
	}
	ctx := context.Background()
	w, err := newWorker(ctx, d)
	if err != nil {
		return err
	}
	switch args[0] {
	case "work":
		return w.work()
	case "publish":
		count, err := strconv.Atoi(os.Getenv("FENCEPOST_EVENTS"))
		for order := 1; order <= count && err == nil; order++ {
			err = w.publish(ctx, order)
		}
		return err
	case "setup":
		return setUpPostgres(ctx)
	}
	return fmt.Errorf("unknown command %q", args[0])
}

func newWorker(ctx context.Context, d draw) (w *worker, err error) {
	w = &worker{draw: d, behind: make(chan *job, 100)}
	switch d["store"] {
	case "redis":
		w.store, err = openRedis(d)
	case "postgres":
		w.store, err = openPostgres(ctx, d)
	default:
		w.mongo, err = openMongoDB(d)
		w.store = w.mongo
	}
	return w, err
}
