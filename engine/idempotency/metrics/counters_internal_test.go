package metrics

import (
	"reflect"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

func TestEachMetricReadsItsField(t *testing.T) {
	for _, c := range counters {
		var stats idempotency.Stats
		name := strings.ReplaceAll(strings.TrimPrefix(c.name, "fencepost.guard."), "_", "")
		reflect.ValueOf(&stats).Elem().FieldByNameFunc(func(field string) bool { return strings.EqualFold(field, name) }).SetInt(1)
		if got := c.value(stats); got != 1 {
			t.Errorf("%s is %d, and not the field of its name", c.name, got)
		}
	}
}
