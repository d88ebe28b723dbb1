package main

import (
	"context"
	"errors"

	"github.com/fencepost-sim/fencepost/engine"
)

// Order is the payload of the topic "order.created".
type Order struct {
	Number int
	Cents  int
}

var orders = engine.NewTopic[Order]("order.created")

// start wires the service: it opens the engine and charges for every order. Both main and the test
// call it, so what is tested is what runs. charge gets the same event ID whenever an order is
// delivered again.
func start(ctx context.Context, options engine.Options, charge engine.Handler[Order]) (*engine.Engine, error) {
	options.ConsumerGroup = "billing"
	eng, err := engine.Open(ctx, options)
	if err != nil {
		return nil, err
	}
	if _, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, charge); err != nil {
		return nil, errors.Join(err, eng.Close(ctx))
	}
	return eng, nil
}
