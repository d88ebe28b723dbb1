//go:build fencepost_integration

package shop_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestOrders(t *testing.T) {
	skipUnlessAsked(t)
	servicetest.Check(t, simtest.Options{}, openOrders)
}

func openOrders(*simtest.World) servicetest.Service {
	env := []string{"MONGODB_URI=" + simmongo.ProgramURI, "BUG=" + bug()}
	return servicetest.Service{
		Programs: map[string]simtest.Program{
			"orders":  {Package: "github.com/fencepost-sim/fencepost/examples/shop/cmd/orders", Env: env},
			"shipper": {Package: "github.com/fencepost-sim/fencepost/examples/shop/cmd/shipper", Env: env},
		},
		Flow: func(_ context.Context, client *http.Client) error {
			_, signedUp := post(client, "/users/ada")
			_, redeemed := post(client, "/users/ada/coupon")
			id, ordered := post(client, "/users/ada/orders/book")
			_, cancelled := post(client, "/orders/"+id+"/cancel")
			time.Sleep(25 * time.Hour) // the reminder is due after a day
			return errors.Join(signedUp, redeemed, ordered, cancelled)
		},
		Final:           []int{http.StatusConflict},
		Hosts:           []string{"carrier.example", "mail.example"},
		IdempotencyKeys: map[string]string{"carrier.example": "Idempotency-Key", "mail.example": "Idempotency-Key"},
		Recovery:        30 * time.Second,
	}
}

// post stands for the shop's own client. "Too late" is an answer like any other.
func post(client *http.Client, path string) (string, error) {
	response, err := client.Post("http://orders:8080"+path, "text/plain", nil)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusConflict {
		return "", fmt.Errorf("%s: %s", path, response.Status)
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}
