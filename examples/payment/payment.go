// Package payment charges customers when orders are created. It shows how to make an effect in an
// external system happen exactly once although the handler may run more than once: pass the event's
// ID as the idempotency key. The publisher gives each order a PublishOptions.Key, so that it has
// one event.
//
// Its test runs the handler through every crash window. It also runs a faulty twin that uses a new
// key for each attempt, and charges twice.
package payment

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/fencepost-sim/fencepost/engine"
)

// Order is the payload of the topic "order.created".
type Order struct {
	Customer string
	Cents    int
}

// Handler charges for an order. The event's ID is the same in every attempt, so the bank
// deduplicates retries.
func Handler(client *http.Client) engine.Handler[Order] {
	return func(ctx context.Context, order engine.Event[Order]) error {
		return charge(ctx, client, order.ID, order.Data)
	}
}

// charge calls the bank. For a key that it has seen, the bank repeats its first response and does
// not charge again.
func charge(ctx context.Context, client *http.Client, key string, order Order) error {
	body := fmt.Sprintf(`{"customer": %q, "cents": %d}`, order.Customer, order.Cents)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://bank.example/charges", strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Idempotency-Key", key)
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		return fmt.Errorf("the bank says %s", response.Status)
	}
	return nil
}
