package periodic

import (
	"cmp"
	"errors"
	"time"

	"github.com/netresearch/go-cron"
)

// Ticks are the times at which a job is due. Every replica computes the same.
type Ticks struct {
	// Next returns the first tick after a time, or the zero time if there is none.
	Next func(after time.Time) time.Time
	// Text identifies the ticks. This is a stored format.
	Text string
}

// Every returns the multiples of an interval since the zero time.
func Every(interval time.Duration) Ticks {
	next := func(after time.Time) time.Time { return after.UTC().Truncate(interval).Add(interval) }
	return Ticks{next, "every " + interval.String()}
}

// parser reads the five fields of Vixie cron, with its rule for the two kinds of days.
var parser = cron.MustNewParser(cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor |
	cron.DowOrDom | cron.StepWildcard | cron.DomL)

// Cron returns the ticks of a cron expression. The location is nil for UTC.
func Cron(expression string, location *time.Location) (Ticks, error) {
	parsed, err := parser.Parse(expression)
	if err != nil {
		return Ticks{}, err
	}
	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok {
		return Ticks{}, errors.New("it names no times of day; use Every for an interval")
	}
	if spec.Location == time.Local { // the expression names none
		spec.Location = cmp.Or(location, time.UTC)
	}
	const everyHour = 1<<24 - 1
	next := func(after time.Time) time.Time {
		tick := spec.Next(after.In(spec.Location))
		for spec.Hour&everyHour != everyHour && isRepeated(tick) {
			tick = spec.Next(tick)
		}
		return tick
	}
	return Ticks{next, "cron " + expression + " in " + spec.Location.String()}, nil
}

// isRepeated reports whether the clocks have shown this time before, as they do for an hour after
// the end of daylight saving time.
func isRepeated(t time.Time) bool {
	changed, _ := t.ZoneBounds()
	_, before := changed.Add(-time.Second).Zone()
	_, now := t.Zone()
	return !changed.IsZero() && t.Sub(changed) < time.Duration(before-now)*time.Second
}

// latest returns the last tick after one time and up to another, or the zero time. It looks back
// ever further, since a frequent job has missed very many after a long absence.
func (t Ticks) latest(after, until time.Time) (latest time.Time) {
	for back, from := time.Minute, until; latest.IsZero() && from.After(after); back *= 2 {
		from = until.Add(-min(back, until.Sub(after)))
		for tick := t.Next(from); !tick.IsZero() && !tick.After(until); tick = t.Next(tick) {
			latest = tick
		}
	}
	return latest
}
