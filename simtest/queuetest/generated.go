package queuetest

// The generated workloads of a queue.

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// maxBacklog is so many short jobs that two workers need longer for them than a shutdown may take.
const maxBacklog = 48

// grammar has no failing jobs beside the user's own checks, which may know which jobs fail.
func (c Claims) grammar(hasOwnChecks bool) crashtable.Grammar {
	return crashtable.Grammar{Name: "enqueue", Fields: []crashtable.Field{
		// The job comes during the last one, just after it, together with it, or after its lease.
		{Name: "after", Small: 1, Most: 3, Relative: true},
		// So many jobs that succeed come with it.
		{Name: "more", Most: maxBacklog},
		// It is short, long, or over at once.
		{Name: "takes", Small: 1, Most: 2},
		crashtable.Field{Name: "fails", Small: 1, Most: int64(max(1, c.MaxAttempts))}.When(!hasOwnChecks),
		crashtable.Field{Name: "panics", Most: 1}.When(c.SurvivesPanics && !hasOwnChecks),
		crashtable.Field{Name: "delay", Most: 2}.When(c.Delays),
	}}
}

func (c Claims) generatedScene(ops []crashtable.Op) *scene {
	s := &scene{}
	var last script
	for i, op := range ops {
		job := c.scriptOf(op)
		if i > 0 {
			job.after = last.after + []time.Duration{crashtable.IntoSpan, last.takes + gap, 0, last.takes + c.Recovery}[op["after"]]
		}
		s.jobs = append(s.jobs, job)
		for range min(op["more"], maxBacklog+1-len(s.jobs)) {
			s.jobs = append(s.jobs, script{description: plain.description, after: job.after, takes: min(job.takes, shortJob)})
		}
		last = job
	}
	return s
}

func (c Claims) scriptOf(op crashtable.Op) script {
	s := script{
		takes:  []time.Duration{shortJob, c.longestJob(), time.Millisecond}[op["takes"]],
		delay:  []time.Duration{0, gap, c.Recovery.Round(time.Second)}[op["delay"]],
		errors: max(op["fails"], op["panics"]),
		panics: op["panics"] > 0,
	}
	s.description = fmt.Sprint("takes ", s.takes)
	if s.delay > 0 {
		s.description += fmt.Sprint(" after a delay of ", s.delay)
	}
	switch {
	case s.errors > 1 && s.errors == c.MaxAttempts:
		s.errors = always
		s.description += ", and always fails"
	case s.errors > 1:
		s.description += fmt.Sprintf(", and fails %d times", s.errors)
	case s.errors == 1:
		s.description += ", and fails once"
	}
	return s
}
