package periodic

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestTheTicksOfACronExpression(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ expression, after, want string }{
		{"30 2 * * *", "2026-03-28T12:00:00Z", "03-29 03:30 CEST, 03-30 02:30 CEST"},
		{"30 2 * * *", "2026-10-24T12:00:00Z", "10-25 02:30 CEST, 10-26 02:30 CET"},
		{"30 * * * *", "2026-10-25T00:00:00Z", "10-25 02:30 CEST, 10-25 02:30 CET"},
		{"0 0 13 * FRI", "2026-01-10T00:00:00Z", "01-13 00:00 CET, 01-16 00:00 CET"},
		{"0 0 L * *", "2026-01-10T00:00:00Z", "01-31 00:00 CET, 02-28 00:00 CET"},
		{"CRON_TZ=UTC @daily", "2026-01-10T00:00:00Z", "01-11 00:00 UTC, 01-12 00:00 UTC"},
	} {
		ticks, err := Cron(c.expression, berlin)
		if err != nil {
			t.Fatal(err)
		}
		tick, _ := time.Parse(time.RFC3339, c.after)
		var got []string
		for range 2 {
			tick = ticks.Next(tick)
			got = append(got, tick.Format("01-02 15:04 MST"))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s after %s: got %v, want %s", c.expression, c.after, got, c.want)
		}
	}
}

func TestTheLatestTickIsFoundAfterAnyAbsence(t *testing.T) {
	now := time.Date(2026, 6, 3, 10, 20, 30, 5, time.UTC)
	for _, interval := range []time.Duration{time.Second, time.Hour, 7 * 24 * time.Hour} {
		ticks, want := Every(interval), now.Truncate(interval)
		if got := ticks.latest(now.AddDate(-10, 0, 0), now); !got.Equal(want) {
			t.Errorf("%v: got %v, want %v", interval, got, want)
		}
		if got := ticks.latest(want, now); !got.IsZero() {
			t.Errorf("%v: got %v again", interval, got)
		}
	}
}
