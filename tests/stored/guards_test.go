//go:build fencepost_integration

package stored

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/internal/testutil/testserver"
)

func TestTheGuardHonoursTheRedisRecordsOfARelease(t *testing.T) {
	eachRelease(t, "redis.json", func(t *testing.T, text []byte) {
		var fixture redisFixture
		check(json.Unmarshal(text, &fixture))
		client := testserver.RedisClient(t, testserver.Redis(t))
		for key, fields := range fixture.Hashes {
			for field, value := range fields {
				check(client.HSet(t.Context(), key, field, must(strconv.Unquote(value))).Err())
			}
		}
		moveLease := func(by time.Duration) {
			check(client.HIncrBy(t.Context(), "idem:billing:running", "u", by.Milliseconds()).Err())
		}
		a := startApp(t, client, "new")
		want := []string{"old", "old", "old", "old", "200 /1 old", "200 /1 old"}
		if got := a.requests(); !slices.Equal(got, want) || a.effects != 0 {
			t.Errorf("got %q with %d effects, want replays", got, a.effects)
		}
		for key, body := range map[string]string{"small": "{}", "large": strings.Repeat("2", 100)} {
			if got := a.post(key, body); !strings.HasPrefix(got, "422") {
				t.Errorf("another %s body: got %s", key, got)
			}
		}
		if _, err := a.saga("hotel", "action"); !errors.Is(err, idempotency.ErrCompensated) {
			t.Errorf("an action after its compensation: got %v", err)
		}
		moveLease(time.Since(fixture.Recorded))
		if _, err := a.do("running", a.charge); !errors.Is(err, idempotency.ErrInFlight) {
			t.Errorf("a live claim: got %v", err)
		}
		moveLease(-downtime)
		if must(a.do("running", a.charge)) != "new" || must(a.saga("flight", "compensate")) != "new" {
			t.Error("the lapsed claim or the compensation did not run")
		}
		check(a.guard.Sweep(t.Context()))
	})
}

func TestTheGuardHonoursThePostgresRowsOfARelease(t *testing.T) {
	address := testserver.Postgres(t)
	eachRelease(t, "postgres.sql", func(t *testing.T, dump []byte) {
		connection := must(pgx.Connect(t.Context(), address))
		defer connection.Close(t.Context())
		must(connection.Exec(t.Context(), "DROP TABLE IF EXISTS consumed_events;"+string(dump)))
		if got := consume(t, address, "1", "2", "3", "3"); !slices.Equal(got, []string{"3"}) {
			t.Errorf("handled %q, want only the new event", got)
		}
	})
}
