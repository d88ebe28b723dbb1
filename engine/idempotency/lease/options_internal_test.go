package lease

import (
	"testing"

	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport/goredis"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

func TestDefaultsMatchDocs(t *testing.T) {
	single, err := Over(&goredis.Adapter{}, "job", Options{})
	if err != nil {
		t.Fatal(err)
	}
	documented.Defaults(t, single.options, 1)
}
