package goredis

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
)

func TestDefaultsMatchDocs(t *testing.T) {
	client := redis.NewClient(&redis.Options{ContextTimeoutEnabled: true})
	defer func() { _ = client.Close() }()
	adapter, err := New(client, Options{})
	if err != nil {
		t.Fatal(err)
	}
	documented.Defaults(t, adapter.options, 2)
}
