//go:build fencepost_integration

package servicetest_test

// Whatever becomes of one value of a settled state, the comparison notices it, or the output has
// named that value.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	random "math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func shopExample(*simtest.World) servicetest.Service {
	env := []string{"MONGODB_URI=" + simmongo.ProgramURI}
	return servicetest.Service{
		Programs: map[string]simtest.Program{
			"api":    {Package: "github.com/fencepost-sim/fencepost/examples/shop/cmd/api", Env: env},
			"worker": {Package: "github.com/fencepost-sim/fencepost/examples/shop/cmd/worker", Env: env},
		},
		Requests: []servicetest.Request{servicetest.Post("http://api:8080/payments", `{"id": "p1", "cents": 100}`)},
		Hosts:    []string{"mail.example"},
		Ignore:   []string{"orionjs.pulse"},
		Recovery: 10 * time.Second,
	}
}

func ordersExample(*simtest.World) servicetest.Service {
	env := []string{"MONGODB_URI=" + simmongo.ProgramURI}
	return servicetest.Service{
		Programs: map[string]simtest.Program{
			"orders":  {Package: "github.com/fencepost-sim/fencepost/examples/shop/cmd/orders", Env: env},
			"shipper": {Package: "github.com/fencepost-sim/fencepost/examples/shop/cmd/shipper", Env: env},
		},
		Flow: func(_ context.Context, client *http.Client) error {
			for _, path := range []string{"", "/coupon", "/orders/book"} {
				response, err := client.Post("http://orders:8080/users/ada"+path, "", nil)
				if err != nil {
					return err
				}
				response.Body.Close()
			}
			return nil
		},
		Hosts:    []string{"carrier.example"},
		Recovery: 30 * time.Second,
	}
}

// invoices has IDs that refer to each other, times, a list, and a text with a token.
var invoices = onRedis(func(db *redis.Client, r *http.Request) error {
	ctx, customer, number := r.Context(), rand.Text(), rand.Text()
	invoice, err := json.Marshal(map[string]string{
		"id": number, "customer": customer, "total": "30", "due": time.Now().AddDate(0, 0, 14).Format(time.RFC3339),
	})
	return errors.Join(err,
		db.HSet(ctx, "customer", "id", customer, "name", "Ada", "since", time.Now().Unix()).Err(),
		db.Set(ctx, "invoice", invoice, 0).Err(),
		db.RPush(ctx, "log", "opened", "sent").Err(),
		postForm(fmt.Sprintf("Please pay 30 EUR at https://shop.example/i/%s", number)))
}, "/invoice")

// part is a value of a record, or a field of one that is a JSON object.
type part struct {
	name, text string
	set        func(text string)
}

func partsOf(r *state.Record) (parts []part) {
	for i := range r.Values {
		value := &r.Values[i]
		var fields map[string]json.RawMessage
		if json.Unmarshal([]byte(value.Text), &fields) != nil || len(fields) == 0 {
			parts = append(parts, part{value.Name, value.Text, func(text string) { value.Text = text }})
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			parts = append(parts, part{name, string(fields[name]), func(text string) {
				fields[name] = json.RawMessage(text)
				if !json.Valid(fields[name]) {
					fields[name], _ = json.Marshal(text)
				}
				encoded, _ := json.Marshal(fields)
				value.Text = string(encoded)
			}})
		}
	}
	return parts
}

// mutate returns what it has done, and the parts that it has changed. It returns "" for no change.
func mutate(records []state.Record, source *random.Rand) (mutant []state.Record, what string, changed []part) {
	mutant = slices.Clone(records)
	at := source.IntN(len(mutant))
	r := &mutant[at]
	r.Values = slices.Clone(r.Values)
	parts := append(partsOf(r), part{set: func(string) {}})
	one, other := parts[source.IntN(len(parts))], parts[source.IntN(len(parts))]
	what = r.Source
	switch kind := source.IntN(5); {
	case kind == 0:
		return slices.Delete(mutant, at, at+1), what + " is dropped", nil
	case kind == 1:
		return append(mutant, *r), what + " is doubled", nil
	case one.text == "" || one.text == `""`:
	case kind == 2:
		one.set("")
		return mutant, what + " loses " + one.name, []part{one}
	case kind == 3:
		one.set(withOtherNumbers(one.text))
		return mutant, what + " has another " + one.name, []part{one}
	case other.text != "" && one.text != other.text:
		one.set(other.text)
		other.set(one.text)
		return mutant, what + " swaps " + one.name + " and " + other.name, []part{one, other}
	}
	return nil, "", nil
}

// withOtherNumbers changes the first digit, which moves a time by years, or else adds a word.
func withOtherNumbers(text string) string {
	if i := strings.IndexAny(text, "123456789"); i >= 0 {
		return fmt.Sprint(text[:i], (text[i]-'0')%9+1, text[i+1:])
	}
	return strings.Trim(text, `"`) + " too"
}

func TestMutantOfASettledStateIsNoticedOrNamed(t *testing.T) {
	long.Only(t)
	for name, open := range map[string]opener{"shop": shopExample, "orders": ordersExample, "invoices": invoices} {
		t.Run(name, func(t *testing.T) {
			settled, form, report, err := servicetest.Settled(open)
			if err != nil {
				t.Fatal(err)
			}
			settled.Records = slices.DeleteFunc(settled.Records, func(r state.Record) bool { return strings.HasPrefix(r.Source, "orionjs.") })
			want := form.Apply(settled)
			ids, _, unchecked := form.Normalized()
			source, noticed := random.New(random.NewPCG(1, math.MaxUint32)), 0
			for range 1000 {
				records, what, changed := mutate(settled.Records, source)
				if what == "" {
					continue
				}
				got := form.Apply(outcome.Listing{Records: records, Start: settled.Start, Lasted: settled.Lasted})
				if len(form.Compare(nil, want, got)) > 0 {
					noticed++
					continue
				}
				named := unchecked
				if strings.Contains(what, " has another ") { // one random ID is as good as another
					named = slices.Concat(ids, unchecked)
				}
				table, _, _ := strings.Cut(what, " ")
				isNamed := func(p part) bool { return slices.Contains(named, table+"."+p.name) }
				if !slices.ContainsFunc(changed, isNamed) {
					t.Fatalf("unnoticed: %s, %+v\n%s", what, changed, strings.Join(report, "\n"))
				}
			}
			if noticed < 400 {
				t.Errorf("only %d mutants are noticed", noticed)
			}
		})
	}
}
