//go:build fencepost_integration

package redis

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/embedded"
	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

func TestInfoAgreesWithRedis(t *testing.T) {
	model := embedded.New()
	defer model.Data.Close()
	actual := must(reference(t).Take())
	defer actual.Close()
	for _, server := range []resp.Server{model, actual} {
		server.Begin(resp.Run{Fail: func(err error) { t.Fatal(err) }})
		server.Do("SET", "a", "1")
		server.Do("SET", "b", "1", "EX", "100")
		for command, parts := range map[string][]string{
			"INFO":                  {"redis_version:7.0.", "loading:0\r\n", "role:master\r\n", "db0:keys=2,expires=1,"},
			"INFO everything":       {"maxmemory_policy:noeviction\r\n", "connected_clients:"},
			"INFO SERVER":           {"redis_mode:standalone\r\n"},
			"INFO keyspace cluster": {"# Cluster\r\ncluster_enabled:0\r\n\r\n# Keyspace\r\n"},
		} {
			text := server.Do(strings.Fields(command)...).Text
			for _, part := range parts {
				if !strings.Contains(text, part) {
					t.Errorf("%T: %s lacks %q:\n%s", server, command, part, text)
				}
			}
		}
		if text := server.Do("INFO", "unknown").Text; text != "" {
			t.Errorf("%T: an unknown section is %q", server, text)
		}
	}
	rest := actual.Do("INFO").Text
	for line := range strings.Lines(model.Do("INFO").Text) {
		name := strings.SplitAfter(line, ":")[0]
		_, after, found := strings.Cut(rest, name)
		if !found {
			t.Fatalf("Redis has no %q at that place", name)
		}
		rest = after
	}
}
