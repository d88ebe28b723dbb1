//go:build fencepost_integration

package servicetest_test

// Requests that have an ID from an outside host.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// provided has a host that issues the ID of a customer, and then that of a payment. The faulty twin
// ignores the last request if the payment is not stored yet.
func provided(fixed bool, last string, webhooks ...string) opener {
	_, payment, _ := strings.Cut(last, "id=")
	payment = cmp.Or(payment, "tr_1")
	return func(w *simtest.World) servicetest.Service {
		s := flowing{
			serve: func(ctx context.Context, db *redis.Client, path string) (string, error) {
				switch {
				case path == "/join":
					return "cus_1", mail("customer")
				case path == "/pay":
					return payment, errors.Join(mail("payment"), db.SetNX(ctx, "payment", "open", 0).Err())
				case !db.SetXX(ctx, "payment", "paid", 0).Val() && fixed: // its sender tries again
					return "", errRefused
				}
				return "", nil
			},
			flow: posting("/join", "/pay", last),
		}.open(w)
		id := "cus_1"
		s.Replies = map[string]http.Handler{"mail.example": http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"id": %q}`, id)
			id = payment
		})}
		s.Webhooks = webhooks
		return s
	}
}

func TestWebhookComesAsSoonAsItsHostHasIssuedTheID(t *testing.T) {
	for _, target := range []string{"/webhook?id=pi_test", "/webhook?id=17", "/webhook?customer=cus_1&id=tr_1"} {
		twin := func(fixed bool) opener { return provided(fixed, target, "POST /webhook") }
		wantRace(t, twin, "POST /pay races with POST /webhook on redis:payment")
	}
	quick := only(faults.Stall)
	quick.Quick = true
	mustContain(t, printed(t, quick, provided(false, "/webhook?id=tr_1", "POST /webhook")), "POST /pay races with POST /webhook")
}

func TestClientThatUsesTheIDOfAHostIsNoWebhook(t *testing.T) {
	names, table := withoutFault(t, provided(false, "/confirm?id=tr_1"))
	if len(names) > 0 {
		t.Error(table)
	}
	mustContain(t, table.Summary(0), "that POST /confirm comes as soon as", "Service.Webhooks")
	if names, table := withoutFault(t, provided(false, "/payments/tr_1/capture")); len(names) > 0 {
		t.Errorf("only the client would send that, which needs the answer: %s", table)
	}
}

func TestWebhookThatCannotComeEarlyIsNamed(t *testing.T) {
	mustContain(t, printed(t, only(), provided(true, "/webhook", "POST /webhook")), "not checked: that POST /webhook comes early")
	_, err := servicetest.Explore(only(), provided(true, "/webhook", "/webhook"))
	mustContain(t, fmt.Sprint(err), `Service.Webhooks has "/webhook"`, `"POST /webhook"`)
}
