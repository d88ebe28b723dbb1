package pgconsumer

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

func TestDefaultsMatchDocs(t *testing.T) {
	options, err := Options{}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	documented.Defaults(t, options, 3)
}
