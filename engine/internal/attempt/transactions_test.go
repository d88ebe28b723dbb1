package attempt

import (
	"strconv"
	"testing"
)

func TestOnlyTheLatestFailedAttemptsAreRemembered(t *testing.T) {
	var all Transactions
	keyOf := func(event int) Key { return Key{Event: strconv.Itoa(event)} }
	for event := range maxFailed + 10 {
		all.remember(keyOf(event), []contendedWrite{{conflicts: 1}})
	}
	for event := range maxFailed + 10 {
		remembered := all.Begin(t.Context(), keyOf(event), nil).contended != nil
		if remembered != (event >= 10) {
			t.Errorf("event %d is remembered: %v", event, remembered)
		}
	}
	if len(all.failed) > 0 || len(all.order) > 0 {
		t.Errorf("%d conflicts and %d keys are left", len(all.failed), len(all.order))
	}
}
