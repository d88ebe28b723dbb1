package player

import (
	"slices"
	"testing"
)

func TestErrorOfAStartIsNotHiddenByItsStack(t *testing.T) {
	output := []string{"api: main.go:7: no such database", "api: main.open", "api: /src/main.go:7", "api: main.main()", "api: /src/main.go:3 +0x1d"}
	if got := withoutStacks(output); !slices.Equal(got, output[:1]) {
		t.Errorf("%q", got)
	}
}
