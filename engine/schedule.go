package engine

import (
	"context"
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/periodic"
)

// ScheduleOptions configures a periodic job. Set either Every or Cron.
type ScheduleOptions struct {
	// Every is an interval of whole seconds, at most 100 years. Its ticks do not depend on when a
	// process starts: an hour ticks at each full hour, and 24 hours at midnight in UTC.
	Every time.Duration
	// Cron has the five fields of a crontab, as in "30 3 * * MON-FRI", or is a word such as
	// "@daily". The day L is the last of the month. A time that a change of the clocks skips comes
	// an hour later, and one that it repeats comes once, unless the job runs every hour.
	Cron string
	// Location is the time zone of Cron. Default UTC. It must not be time.Local, in which replicas
	// can differ.
	Location *time.Location
	// Name tells the jobs of one topic apart. Calls with the same name, in any process and any
	// group, are the same job. Default: the empty name.
	Name string
	// OrderingKey is that of its events: see PublishOptions.
	OrderingKey string
}

func (o ScheduleOptions) ticks() (periodic.Ticks, error) {
	switch {
	case o.Location == time.Local || (o.Location != nil && o.Cron == ""):
		return periodic.Ticks{}, &ConfigurationError{"ScheduleOptions.Location", o.Location, "a named time zone, with Cron"}
	case o.Cron != "" && o.Every != 0:
		return periodic.Ticks{}, &ConfigurationError{"ScheduleOptions.Every", o.Every, "0 with Cron"}
	case o.Cron == "" && (o.Every <= 0 || o.Every%time.Second != 0 || o.Every > century):
		return periodic.Ticks{}, &ConfigurationError{"ScheduleOptions.Every", o.Every, "whole seconds up to 100 years, unless Cron is set"}
	case o.Cron == "":
		return periodic.Every(o.Every), nil
	}
	ticks, err := periodic.Cron(o.Cron, o.Location)
	if err == nil && ticks.Next(time.Unix(0, 0)).IsZero() {
		err = errors.New("this one never ticks")
	}
	if err != nil {
		return ticks, &ConfigurationError{"ScheduleOptions.Cron", o.Cron, "a cron expression: " + err.Error()}
	}
	return ticks, nil
}

// scheduleName identifies a periodic job.
type scheduleName struct{ topic, name string }

// Schedule publishes an event for each tick, by the database's clock, until stop is called or the
// engine closes. Call it in every replica: each tick is stored once. data returns the event's data,
// and may be called for one tick in several replicas, of which the first wins.
//
// A new job begins with the first tick after the call, and so does one whose ticks have changed. If
// ticks pass while no replica runs the job or can publish, the latest of them is published as soon
// as one can. The earlier ones are dropped, with a warning in the log.
//
// Options.OnError gets the error of a publication, which is then repeated after a poll interval.
// The events are handled like any others, so a slow handler delays the next tick of an ordered
// topic, and overlaps with it in an unordered one. ctx bounds only the start.
func (t Topic[T]) Schedule(ctx context.Context, e *Engine, options ScheduleOptions, data func(tick time.Time) T) (stop func(), err error) {
	ticks, err := options.ticks()
	err = errors.Join(t.validate(), err, validateOrderingKey(options.OrderingKey))
	switch {
	case err != nil:
		return nil, err
	case data == nil:
		return nil, &ConfigurationError{"data", nil, "a function"}
	case e.process.InTransaction(ctx):
		return nil, &ConfigurationError{"ctx", "that of a transaction", "a context without one: a schedule outlives it"}
	}
	job := &periodic.Job{Process: e.process, Topic: t.name, Name: options.Name, Ticks: ticks}
	job.Publish = func(ctx context.Context, tick time.Time, key string) error {
		_, err := t.Publish(ctx, e, data(tick), PublishOptions{Key: key, OrderingKey: options.OrderingKey})
		if errors.Is(err, ErrKeyReused) {
			return nil
		}
		return err
	}
	e.process.Host.Enter(func() { stop, err = e.startSchedule(ctx, job) })
	return stop, err
}

func (e *Engine) startSchedule(ctx context.Context, job *periodic.Job) (stop func(), err error) {
	name := scheduleName{job.Topic, job.Name}
	if e.process.Closing {
		return nil, ErrClosed
	}
	if e.schedules[name] != nil { // the two would share the keys of their common ticks
		return nil, &ConfigurationError{"ScheduleOptions.Name", job.Name, "a name that no other schedule of topic " + job.Topic + " has"}
	}
	e.schedules[name] = job // before the first command yields the turn
	cancel, err := job.Start(ctx)
	if err != nil {
		delete(e.schedules, name)
		return nil, err
	}
	return func() {
		e.process.Host.Enter(func() {
			cancel()
			if e.schedules[name] == job {
				delete(e.schedules, name)
			}
		})
	}, nil
}
