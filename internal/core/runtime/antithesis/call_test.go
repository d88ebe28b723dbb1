package antithesis

import (
	"net/url"
	"runtime/debug"
	"strings"
	"testing"
)

// tests/thirdparty/libraries/asserting tests the calls of the real SDK. These are of other
// versions.

func TestCallsOfAnotherShapeAreUnknown(t *testing.T) {
	var details map[string]any
	for function, arguments := range map[string][]any{
		"assert.Eventually":     {false, "m", details},
		"assert.Always":         {"m", false, details},
		"assert.Unreachable":    {"m"},
		"assert.AlwaysEqualTo":  {1, 2, "m", details},
		"assert.AlwaysLessThan": {"a", "b", "m", details},
		"assert.AlwaysSome":     {[]bool{true}, "m", details},
		"assert.SometimesAll":   {nil, "m", details},
		"assert.AssertRaw":      {false, "m", details},
		"assert.RichAssertRaw":  {},
		"lifecycle.Restart":     {nil},
	} {
		if call := Parse(function, arguments); call.Kind != Unknown {
			t.Errorf("%s: %+v", function, call)
		}
	}
}

func TestAssertRawMayLackAColumn(t *testing.T) {
	call := Parse("assert.AssertRaw", []any{false, "m", map[string]any{}, "", "", "a/b.go", 3, true, true, "always", "", ""})
	if call.Kind != Invariant || call.Holds || call.Declared || call.Site != "b.go:3" {
		t.Errorf("%+v", call)
	}
}

func TestOnlyKnownPackagesAreUnderstood(t *testing.T) {
	// Without the overlay, package assert is not patched.
	for folder, want := range map[string]bool{"/random": true, "/internal/json": true, "/assert": false, "/v2/assert": false, "": false} {
		if !Owns(Module+folder) || Understood(Module+folder) != want {
			t.Errorf("%q: want %t", folder, want)
		}
	}
}

func TestDetailsSurviveAnyValue(t *testing.T) {
	cycle := map[string]any{}
	cycle["self"] = cycle
	call := Call{details: map[string]any{
		"a": cycle, "b": make(chan int), "c": (*url.Error)(nil), "d": nil, "e": "<\n", "f": strings.Repeat("é", 600),
		"stack": string(debug.Stack()),
	}}
	want := `a=(map[string]interface {}), b=(chan int), c=(*url.Error), d=null, e="<\n", f="` + strings.Repeat("é", 499) + "…"
	if got := call.Details(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
