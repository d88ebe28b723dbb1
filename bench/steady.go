package main

// The latency of a process with many topics, over enough time to include its periodic work.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	manyTopics = "100-topics"
	// warmUp is not timed. The engine's audit reads its first events after that.
	warmUp = 2 * time.Minute
	// meanGap is the time between two jobs. They are sent even while earlier ones wait, so a stall
	// delays as many as it would in production.
	meanGap = 500 * time.Millisecond
)

// measureSteady adds one round to the rows with many topics. A round takes minutes, in which the
// machine's load can change, so a row and its baseline run at the same time.
func measureSteady(ctx context.Context, rows []*row) error {
	var steadyRows []*row
	for _, r := range rows {
		if r.queue == manyTopics {
			steadyRows = append(steadyRows, r)
		}
	}
	together := 1
	if *baseline != "" {
		together = 2
	}
	for ; len(steadyRows) > 0; steadyRows = steadyRows[together:] {
		errs := make([]error, together)
		var running sync.WaitGroup
		for i, r := range steadyRows[:together] {
			running.Go(func() { errs[i] = r.trickle(ctx) })
		}
		running.Wait()
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}

func (r *row) trickle(ctx context.Context) (err error) {
	namespace := fmt.Sprint("bench", rand.Uint64())
	q, err := open(ctx, r.queue, namespace)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, q.drop(ctx)) }()
	if err := q.create(ctx); err != nil {
		return err
	}
	count := int(*steady / meanGap)
	f := &fleet{reports: make(chan report, count), handled: map[int]bool{}}
	defer f.stop()
	for range r.processes {
		if err := f.add(r, namespace); err != nil {
			return err
		}
	}
	for _, input := range f.inputs {
		fmt.Fprintln(input)
	}
	began := time.Now()
	for i := range count {
		time.Sleep(time.Until(began.Add(time.Duration(i)*meanGap + rand.N(meanGap))))
		if err := q.publish(ctx, newJobs(1+i, 1)); err != nil {
			return err
		}
	}
	for i := range count {
		latency, err := f.next()
		if err != nil {
			return err
		}
		if i >= int(warmUp/meanGap) {
			r.latencies = append(r.latencies, latency)
		}
	}
	r.rates = append(r.rates, float64(count)/time.Since(began).Seconds())
	r.heap = max(r.heap, f.heap)
	return nil
}
