//go:build fencepost_integration

package shop_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestMain(m *testing.M) { simtest.Main(m) }

func TestShop(t *testing.T) {
	skipUnlessAsked(t)
	servicetest.Check(t, simtest.Options{}, open)
}

func open(*simtest.World) servicetest.Service {
	env := []string{"MONGODB_URI=" + simmongo.ProgramURI, "BUG=" + bug()}
	return servicetest.Service{
		Programs: map[string]simtest.Program{
			"api":    {Package: "github.com/fencepost-sim/fencepost/examples/shop/cmd/api", Env: env},
			"worker": {Package: "github.com/fencepost-sim/fencepost/examples/shop/cmd/worker", Env: env},
		},
		Requests: []servicetest.Request{
			servicetest.Post("http://api:8080/payments", `{"id": "p1", "cents": 100}`),
			servicetest.Post("http://api:8080/payments", `{"id": "p2", "cents": 20}`),
		},
		WellBehaved: true,
		Hosts:       []string{"mail.example"},
		Recovery:    90 * time.Second, // MongoDB ends the transaction of a dead client after a minute
	}
}
