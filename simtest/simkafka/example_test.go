package simkafka_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simkafka"
)

func Example() {
	var t *testing.T // that of your test
	servicetest.Check(t, simtest.Options{}, func(w *simtest.World) servicetest.Service {
		broker := simkafka.New(w, simkafka.Options{Topics: []string{"orders", "invoices"}})
		worker := simtest.Program{Package: "shop/cmd/worker", Env: []string{"KAFKA=" + broker.Addr()}}
		return servicetest.Service{
			Programs: map[string]simtest.Program{"worker": worker},
			Requests: []servicetest.Request{broker.Request(simkafka.Record{Topic: "orders", Value: `{"id": 7}`})},
			Recovery: time.Minute, // more than the consumer's session timeout
		}
	})
}
