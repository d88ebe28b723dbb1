package scenarios_test

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestAnInvalidScriptIsRefusedWithItsLine(t *testing.T) {
	for calls, want := range map[string]string{
		`"publish"`:                  "call 1: the first call, and no other, must be open",
		`"open","open"`:              "call 2: the first call, and no other, must be open",
		`"open","send"`:              `call 2: unknown call "send"`,
		`"open","publish colour=no"`: `call 2: publish has no parameter "colour"`,
		`"open","publish topic=c"`:   `call 2: topic of publish is "c"; it must be one of [a b]`,
	} {
		_, err := scenarios.ParseWorkload(`{"Calls":[` + calls + `]}`)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", calls, err, want)
		}
	}
}
