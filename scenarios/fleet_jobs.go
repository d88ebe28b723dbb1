package scenarios

// The periodic jobs of a fleet.

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Job is a periodic job that a process runs from its start.
type Job struct {
	Topic   string
	Options engine.ScheduleOptions
	// Every is the interval of its ticks, also if Options has it as Cron.
	Every time.Duration
	// Until is when the process stops it.
	Until time.Duration
	// The data of the SlowTick-th tick of the run, counted from 1, takes SlowFor.
	SlowTick int
	SlowFor  time.Duration
}

// ofJob is the Generation of a tick's order. Its Number is the tick in seconds since 1970.
const ofJob = -1

func (f *fleet) schedule(ctx context.Context, n *node, job Job) error {
	if f.world.Now() >= job.Until {
		return nil
	}
	process := n.process
	stop, err := engine.NewTopic[Order](job.Topic).Schedule(ctx, n.engine, job.Options, func(tick time.Time) Order {
		if at := f.world.Now() + tick.Sub(f.world.ServerNow()); job.SlowFor > 0 && int(at.Round(job.Every)/job.Every) == job.SlowTick {
			f.remark(protocol.IsSlow, protocol.Slow{Tick: at.Round(job.Every), Until: f.world.Now() + job.SlowFor})
			_ = process.Sleep(ctx, job.SlowFor) // which fails only if the process is closing
		}
		return Order{Number: int(tick.Unix()), Generation: ofJob}
	})
	if err != nil {
		return err
	}
	f.remark(protocol.HasScheduled, protocol.Scheduled{Topic: job.Topic, Every: job.Every, Until: job.Until})
	n.instance.Process().Run(func(ctx context.Context) error {
		defer stop()
		return process.Sleep(ctx, job.Until-f.world.Now())
	})
	return nil
}
