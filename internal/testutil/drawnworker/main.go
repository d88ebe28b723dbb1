// Command drawnworker is a generator of workers whose true verdict is known, for the tests of
// "simrun table --worker". A seed draws a bug, or none, and independently its spelling: the queue,
// its neighbours and the handler. Settings such as bug=no-key or lock=apart replace what was drawn.
//
//	drawnworker describe SEED [SETTING...]   prints the draw and its verdict as JSON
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

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: drawnworker describe|work|publish SEED [SETTING...]")
	}
	d, err := newDraw(args[1], args[2:])
	if err != nil {
		return err
	}
	if args[0] == "describe" {
		return json.NewEncoder(os.Stdout).Encode(d.describe())
	}
	settings := options.Client().ApplyURI(os.Getenv("MONGODB_URI"))
	if d.is("timeouts", "yes") {
		settings.SetTimeout(timeout)
	}
	client, err := mongo.Connect(settings)
	if err != nil {
		return err
	}
	w := newWorker(d, client.Database("shop"))
	switch args[0] {
	case "work":
		return w.work()
	case "publish":
		return w.publish(context.Background())
	}
	return fmt.Errorf("unknown command %q", args[0])
}
