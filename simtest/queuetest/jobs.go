package queuetest

// The jobs of a run, and their attempts.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

type job struct {
	id       string
	script   script
	released time.Duration
	// enqueued is the first call of Enqueue. accepted is zero until one has succeeded.
	enqueued, accepted crashtable.Moment
	// mayBeDuplicated says that Enqueue was repeated or hit by a fault. The queue may then hold the
	// job twice, through no fault of its own.
	mayBeDuplicated bool
	attempts        []*attempt
	// owedRetry is the attempt whose error must still be retried, in spite of a stale success.
	owedRetry *attempt
	// closed says that the judge expects no further attempt. abandoned says that it ignores them
	// too.
	closed, abandoned bool
	// resumed says that an attempt has started since the first fault.
	resumed bool
}

type result int

const (
	running result = iota
	succeeded
	failed
	cancelled
	died
)

type attempt struct {
	crashtable.Actor
	job        *job
	start, end crashtable.Moment
	takes      time.Duration
	fails      bool
	result     result
	// stale says that another attempt took the job over while a fault held this one's worker up.
	stale bool
	// buffered says that its delivery may be much older than its start.
	buffered bool
	// probes says that the attempt fails only to show whether a stale success has ended the job.
	probes bool
}

func (a *attempt) isCutShort() bool { return a.result == cancelled || a.result == died }

// due is the time from which the job waits for its first attempt.
func (j *job) due() time.Duration { return max(j.released, j.accepted.Time) + j.script.delay }

func (j *job) count(r result) int {
	count := 0
	for _, a := range j.attempts {
		if a.result == r {
			count++
		}
	}
	return count
}

func (j *job) staleAttempt() *attempt {
	if i := slices.IndexFunc(j.attempts, func(a *attempt) bool { return a.stale }); i >= 0 {
		return j.attempts[i]
	}
	return nil
}

// evidence lists what a timeline must show of the job.
func (j *job) evidence() []crashtable.Moment {
	moments := []crashtable.Moment{j.enqueued, j.accepted}
	for _, a := range j.attempts {
		moments = append(moments, a.start, a.end)
	}
	return slices.DeleteFunc(moments, func(m crashtable.Moment) bool { return m.Event == 0 })
}
