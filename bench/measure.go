package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime/metrics"
	"time"
)

// report is the line that a consumer prints for each job. Job 0 signals that the consumer is ready.
type report struct {
	job     int
	latency time.Duration
	heap    uint64
}

// measure adds one round to the row.
func (r *row) measure(ctx context.Context) (err error) {
	namespace := fmt.Sprint("bench", time.Now().UnixNano())
	q, err := open(ctx, r.queue, namespace)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, q.drop(ctx)) }()
	backlog := *jobs
	if r.queue == "ordered" {
		backlog /= 10
	}
	if r.work > 0 {
		backlog = min(backlog, 50*r.concurrency())
	}
	if err := q.create(ctx); err != nil {
		return err
	}
	if err := q.publish(ctx, newJobs(1, backlog)); err != nil {
		return err
	}
	f := &fleet{reports: make(chan report, backlog), handled: map[int]bool{}}
	defer f.stop()
	for range r.processes {
		if err := f.add(r, namespace); err != nil {
			return err
		}
	}
	if err := r.drain(ctx, q, f, backlog); err != nil {
		return err
	}

	time.Sleep(300 * time.Millisecond)
	for i := range *isolated {
		time.Sleep(15*time.Millisecond + rand.N(barePoll)) // jitter avoids synchronizing with a poll interval
		if err := q.publish(ctx, newJobs(backlog+1+i, 1)); err != nil {
			return err
		}
		latency, err := f.next()
		if err != nil {
			return err
		}
		r.latencies = append(r.latencies, latency)
	}
	r.heap = max(r.heap, f.heap)
	return nil
}

// drain starts the fleet, and measures its rate and what it costs the server.
func (r *row) drain(ctx context.Context, q queue, f *fleet, backlog int) (err error) {
	mongo, isMongo := q.(server)
	var before time.Duration
	if isMongo {
		if before, err = mongo.serverCPU(ctx); err != nil {
			return err
		}
	}
	began := time.Now()
	for _, input := range f.inputs {
		fmt.Fprintln(input)
	}
	for range backlog {
		if _, err := f.next(); err != nil {
			return err
		}
	}
	r.rates = append(r.rates, float64(backlog)/time.Since(began).Seconds())
	if !isMongo {
		return nil
	}
	if *history > 0 {
		err = mongo.awaitRetention(ctx)
	}
	after, cpuErr := mongo.serverCPU(ctx)
	r.serverCPU = append(r.serverCPU, (after-before)/time.Duration(backlog))
	return errors.Join(err, cpuErr)
}

// consumerCommand returns the command of one of the row's consumers.
func (r *row) consumerCommand(namespace string) (*exec.Cmd, error) {
	if r.queue == "pulse" || r.queue == "agenda" {
		return nodeCommand(r.queue, "consume", namespace,
			fmt.Sprint(r.workers), fmt.Sprint(r.work.Milliseconds()), fmt.Sprint(history.Milliseconds()))
	}
	spec := fmt.Sprint(r.queue, " ", namespace, " ", r.workers)
	args := []string{"-consumer", spec, "-work", r.work.String(), "-history", history.String()}
	if *shortest > 0 { // a baseline may lack the flag
		args = append(args, "-shortest", shortest.String())
	}
	return exec.Command(r.program, args...), nil
}

// fleet is the consumer processes of one round.
type fleet struct {
	processes []*exec.Cmd
	inputs    []io.WriteCloser
	reports   chan report
	handled   map[int]bool
	heap      uint64
}

// add starts a consumer and waits until it is ready.
func (f *fleet) add(r *row, namespace string) error {
	process, err := r.consumerCommand(namespace)
	if err != nil {
		return err
	}
	process.Stderr = os.Stderr
	input, inputErr := process.StdinPipe()
	output, outputErr := process.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, process.Start()); err != nil {
		return err
	}
	f.processes, f.inputs = append(f.processes, process), append(f.inputs, input)
	go func() {
		for lines := bufio.NewReader(output); ; {
			var r report
			if _, err := fmt.Fscanln(lines, &r.job, &r.latency, &r.heap); err != nil {
				return
			}
			f.reports <- r
		}
	}()
	_, err = f.next()
	return err
}

func (f *fleet) next() (latency time.Duration, err error) {
	select {
	case r := <-f.reports:
		if r.job > 0 && f.handled[r.job] {
			return 0, fmt.Errorf("job %d ran twice", r.job)
		}
		f.handled[r.job], f.heap = true, max(f.heap, r.heap)
		return r.latency, nil
	case <-time.After(30 * time.Second):
		return 0, errors.New("no progress for 30 s")
	}
}

func (f *fleet) stop() {
	for i, process := range f.processes {
		_ = f.inputs[i].Close()
		_ = process.Wait() // it has printed its own error
	}
}

// consume runs a consumer process. It starts on the first line of its input and exits at EOF.
func consume(ctx context.Context) error {
	var kind, namespace string
	var workers int
	if _, err := fmt.Sscan(*consumer, &kind, &namespace, &workers); err != nil {
		return err
	}
	mean, err := time.ParseDuration(*work)
	if err != nil {
		return err
	}
	q, err := open(ctx, kind, namespace)
	if err != nil {
		return err
	}
	start, err := q.consumer(ctx, workers, func(j job) {
		heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(heap)
		fmt.Println(j.Number, time.Now().UnixNano()-j.Sent, heap[0].Value.Uint64())
		if mean > 0 {
			time.Sleep(*shortest + rand.N(2*(mean-*shortest)))
		}
	})
	if err != nil {
		return err
	}
	fmt.Println(0, 0, 0)
	for input := bufio.NewScanner(os.Stdin); err == nil && input.Scan(); {
		err = start()
	}
	return err
}
