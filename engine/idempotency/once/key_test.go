package once_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
)

func TestKeysOfDifferentKindsNeverCollide(t *testing.T) {
	keys := []idempotency.Key{
		idempotency.RequestDigest([]byte("a"), []byte("b"), []byte("c")),
		once.Event{Group: "a", Topic: "b", ID: "c"}.Key(), once.Event{Group: "a", Topic: "bc", ID: ""}.Key(),
		once.Delivery{Provider: "a", ID: "b"}.Key(), once.Delivery{Provider: "ab", ID: ""}.Key(),
		once.Step{Saga: "a", Step: "b", Phase: once.Action}.Key(),
		once.Step{Saga: "a", Step: "b", Phase: once.Compensate}.Key(),
		once.Step{Saga: "ab", Step: "", Phase: once.Action}.Key(),
	}
	seen := map[idempotency.Key]bool{}
	for _, key := range keys {
		if seen[key] || strings.ContainsAny(string(key), "*?[]\\ ") {
			t.Errorf("%s is there twice, or has a character that patterns use", key)
		}
		seen[key] = true
	}
}

// If keys changed, work done before a deploy would be repeated.
func TestKeysAreStable(t *testing.T) {
	for want, key := range map[string]idempotency.Key{
		"evt:cbc4df1bd8477891c66316e6e259d70f6e2e339ef07bc94b31f4c6b6473539a1": once.Event{
			Group: "billing", Topic: "orders", ID: "e1",
		}.Key(),
		"hook:2208e6105003a697c44bd2165128b21ecc954d80adc3cf177e93b9db6de6e1b1": once.Delivery{
			Provider: "stripe", ID: "d1",
		}.Key(),
		"saga:{81ad061d403d323d2aebd7980c16927a}:b8ce66927e62c21745fc41cf9acb91c40ed353e73632700619745bff0b632871": once.Step{
			Saga: "s1", Step: "pay", Phase: once.Action,
		}.Key(),
		"saga:{81ad061d403d323d2aebd7980c16927a}:a1dd8e5e56f4235ecab301c55e22fa810959fb1d5ecee57150848364edc6e4c0": once.Step{
			Saga: "s1", Step: "pay", Phase: once.Compensate,
		}.Key(),
		"req:815afe13f24a2a0fde6d2bb90a6779ad4d07ea04ce6a41803ff996a2b2536e45": idempotency.RequestDigest([]byte("tenant"),
			[]byte("actor"), []byte("k1")),
	} {
		if string(key) != want {
			t.Errorf("%s, want %s", key, want)
		}
	}
}

func TestEveryFieldAffectsKey(t *testing.T) {
	for _, name := range []interface{ Key() idempotency.Key }{once.Event{}, once.Delivery{}, once.Step{}} {
		parts, empty := reflect.TypeOf(name), name.Key()
		for i := range parts.NumField() {
			changed := reflect.New(parts).Elem()
			if changed.Field(i).Kind() != reflect.String {
				continue // an option, not part of the identity
			}
			changed.Field(i).SetString("x")
			if changed.Interface().(interface{ Key() idempotency.Key }).Key() == empty {
				t.Errorf("%s.%s is no part of the key", parts, parts.Field(i).Name)
			}
		}
	}
}

// slotTag is the part of a key that Redis Cluster hashes: between the first '{' and the next '}'.
func slotTag(key idempotency.Key) string {
	_, rest, _ := strings.Cut(string(key), "{")
	tag, _, _ := strings.Cut(rest, "}")
	return tag
}

func TestSagaPhasesShareHashTag(t *testing.T) {
	action := once.Step{Saga: "saga 1", Step: "pay", Phase: once.Action}.Key()
	compensation := once.Step{Saga: "saga 1", Step: "pay", Phase: once.Compensate}.Key()
	if slotTag(action) == "" || slotTag(action) != slotTag(compensation) {
		t.Errorf("%s and %s", action, compensation)
	}
	if slotTag(action) == slotTag(once.Step{Saga: "saga 2", Step: "pay", Phase: once.Action}.Key()) {
		t.Error("all sagas share one tag")
	}
}
