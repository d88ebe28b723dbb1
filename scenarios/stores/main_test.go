package stores

import (
	"strings"
	"testing"

	"github.com/redis/go-redis/v9/logging"

	"github.com/fencepost-sim/fencepost/simtest"
)

func TestMain(m *testing.M) {
	logging.Disable()
	simtest.Main(m)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}
