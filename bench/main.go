// Command bench compares the engine with a bare findAndModify queue, Pulse, Agenda and River, on
// real servers. It drains a backlog of jobs, then times isolated ones. run.sh starts the servers.
//
// This compares the three orders, with 1,000 keys and handlers of 20 to 50 ms:
//
//	bench/run.sh -queues ordered,unordered,by-key -fleets 3x16 -work 35ms -shortest 20ms
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"
)

var (
	queues   = flag.String("queues", "unordered,ordered,bare,river", "queues to measure; there are also by-key, pulse, agenda and 100-topics")
	fleets   = flag.String("fleets", "1x0,1x64,4x16", "fleets to measure, as PROCESSESxWORKERS; 0 workers leaves each queue its defaults")
	jobs     = flag.Int("jobs", 3000, "size of the backlog; an ordered topic gets a tenth, and slow handlers at most 50 each")
	isolated = flag.Int("isolated", 50, "isolated jobs to time in each round")
	rounds   = flag.Int("rounds", 3, "rounds; the table shows the median throughput")
	work     = flag.String("work", "0,50ms", "mean times that a handler sleeps, uniform up to twice that")
	shortest = flag.Duration("shortest", 0, "least time that a handler sleeps; the longest is as far above the mean")
	keys     = flag.Int("keys", 1000, "ordering keys of the queue by-key")
	steady   = flag.Duration("steady", 6*time.Minute, "how long the queue 100-topics gets jobs in each round")
	history  = flag.Duration("history", 0, "retention of history; if set, the server's CPU includes its deletion")
	packages = flag.String("packages", "../examples", "folder whose pulse and agenda have had npm install")
	baseline = flag.String("baseline", "", "this program built on another engine, for paired runs")
	consumer = flag.String("consumer", "", "internal: run as a consumer process")
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	run := compare
	if *consumer != "" {
		run = consume
	}
	if err := run(context.Background()); err != nil {
		log.Fatal("bench: ", err)
	}
}

// row is one line of the table.
type row struct {
	label, program, queue string
	processes, workers    int
	work                  time.Duration

	rates     []float64
	serverCPU []time.Duration // for each job
	latencies []time.Duration
	heap      uint64
}

// concurrency is how many handlers can run at once.
func (r *row) concurrency() int {
	if r.queue == "ordered" {
		return 1
	}
	return r.processes * cmp.Or(r.workers, defaultWorkers)
}

func plan() (rows []*row, err error) {
	if *jobs < 10 || *isolated < 1 || *rounds < 1 || *keys < 1 {
		return nil, errors.New("-jobs must be at least 10, -isolated, -rounds and -keys at least 1")
	}
	if *steady < warmUp+time.Second {
		return nil, fmt.Errorf("-steady must exceed the warm-up of %v", warmUp)
	}
	for text := range strings.SplitSeq(*work, ",") {
		mean, err := time.ParseDuration(text)
		if err != nil || mean < 0 {
			return nil, fmt.Errorf("work %q is not a duration, such as 50ms", text)
		}
		if *shortest < 0 || (*shortest > 0 && *shortest >= mean) {
			return nil, fmt.Errorf("-shortest must be 0, or positive and less than the work of %v", mean)
		}
		more, err := rowsFor(mean)
		if err != nil {
			return nil, err
		}
		rows = append(rows, more...)
	}
	return rows, nil
}

// rowsFor returns a row for each fleet and queue.
func rowsFor(work time.Duration) (rows []*row, err error) {
	self, err := os.Executable()
	for fleet := range strings.SplitSeq(*fleets, ",") {
		var processes, workers int
		if _, err := fmt.Sscanf(fleet, "%dx%d", &processes, &workers); err != nil || processes < 1 || workers < 0 {
			return nil, fmt.Errorf("fleet %q is not PROCESSESxWORKERS, such as 4x16", fleet)
		}
		for queue := range strings.SplitSeq(*queues, ",") {
			if *shortest > 0 && (queue == "pulse" || queue == "agenda") {
				return nil, fmt.Errorf("the queue %s does not support -shortest", queue)
			}
			current := row{label: queue, program: self, queue: queue, processes: processes, workers: workers, work: work}
			rows = append(rows, &current)
			if old := current; *baseline != "" && (strings.HasSuffix(queue, "ordered") || queue == manyTopics) {
				old.label, old.program = queue+" (baseline)", *baseline
				rows = append(rows, &old)
			}
		}
	}
	return rows, err
}

// compare interleaves the rows, so that a change in the machine's load affects them alike. Each
// round reverses their order, since the server may still be busy with the row before.
func compare(ctx context.Context) error {
	rows, err := plan()
	if err != nil {
		return err
	}
	order := slices.Clone(rows)
	for range *rounds {
		if err := measureSteady(ctx, rows); err != nil {
			return fmt.Errorf("%s: %w", manyTopics, err)
		}
		for _, r := range order {
			if r.queue == manyTopics {
				continue
			}
			if err := r.measure(ctx); err != nil {
				return fmt.Errorf("%s, %dx%d: %w", r.label, r.processes, r.workers, err)
			}
		}
		slices.Reverse(order)
	}
	fmt.Println("| queue | processes × workers | handler | jobs/s | of the limit | server's CPU, ms a job | p50 ms | p99 ms | peak live heap of a process, MiB |")
	fmt.Println("|---|---|---|---|---|---|---|---|---|")
	for _, r := range rows {
		ms := func(p int) float64 { return percentile(r.latencies, p).Seconds() * 1000 }
		rate, share := percentile(r.rates, 50), ""
		if r.work > 0 {
			share = fmt.Sprintf("%.0f%%", 100*rate*r.work.Seconds()/float64(r.concurrency()))
		}
		cpu, workers := "", "default"
		if len(r.serverCPU) > 0 {
			cpu = fmt.Sprintf("%.2f", percentile(r.serverCPU, 50).Seconds()*1000)
		}
		if r.workers > 0 {
			workers = fmt.Sprint(r.workers)
		}
		fmt.Printf("| %s | %d × %s | %v | %.0f | %s | %s | %.1f | %.1f | %.1f |\n",
			r.label, r.processes, workers, r.work, rate, share, cpu, ms(50), ms(99), float64(r.heap)/(1<<20))
	}
	return nil
}

// percentile uses the nearest rank.
func percentile[T cmp.Ordered](values []T, p int) T {
	slices.Sort(values)
	return values[(len(values)*p+99)/100-1]
}
