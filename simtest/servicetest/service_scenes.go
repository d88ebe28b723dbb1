package servicetest

// The rows of an application's table. Their workloads follow from its requests and hosts.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

const inOrder, allAtOnce = "in-order", "all-at-once"

// script is the workload of a row.
type script struct {
	crashtable.Scene
	ops []crashtable.Op
	// from is the index of the op at which the row begins.
	from   int
	racing bool
}

// each returns an op for each request of an order.
func each(order []int, after int) (ops []crashtable.Op) {
	for _, i := range order {
		ops = append(ops, crashtable.Op{"request": i, "after": after})
	}
	return ops
}

func (s Service) scripts(hasHosts bool) []script {
	order := orders(len(s.Requests))[0]
	all := []script{{Scene: crashtable.Scene{Name: inOrder}, ops: each(order, afterLast)}}
	for _, role := range s.roles() {
		all[0].Windows = append(all[0].Windows, "in "+role)
	}
	all[0].Windows = append(all[0].Windows, atStartUp)
	add := func(name, window string, workload script) {
		workload.Scene = crashtable.Scene{Name: name, Windows: []string{window}}
		all = append(all, workload)
	}
	var twice, together, failing []crashtable.Op
	for _, i := range order {
		twice = append(twice, crashtable.Op{"request": i, "after": afterLast}, crashtable.Op{"request": i, "after": withLast, "to": 1})
		together = append(together, crashtable.Op{"request": i, "after": withLast, "to": i})
		failing = append(failing, crashtable.Op{"request": i, "after": afterLast, "fails": 1})
	}
	if !s.SendsOnce {
		add("sent-again", sentAgain, script{ops: s.withRepeats(), from: len(order)})
		add("two-at-once", twoAtOnce, script{ops: twice, racing: true})
	}
	if len(order) > 1 {
		add(allAtOnce, "all at once", script{ops: together, racing: true})
	}
	if hasHosts {
		add("host-fails", afterFailure, script{ops: failing})
	}
	if len(s.Caches) > 0 {
		add(coldCache, "with a cold cache", script{ops: s.withRepeats()})
	}
	return all
}

// withRepeats sends each request, and then each again. The oldest comes last, so that it can undo
// the later ones.
func (s Service) withRepeats() []crashtable.Op {
	order := orders(len(s.Requests))[0]
	ops := each(order, afterLast)
	for _, i := range slices.Backward(order) {
		ops = append(ops, crashtable.Op{"request": i, "after": afterLast, "to": 1})
	}
	return ops
}

func (s Service) grammar(hasHosts bool) crashtable.Grammar {
	replicas := 1
	for _, r := range s.Requests {
		replicas = max(replicas, s.Replicas[r.parsed().Hostname()])
	}
	g := grammar(len(s.Requests), replicas, hasHosts)
	g.Fields[0].Relative = false // the requests differ, so any may come first
	return g
}

// complete makes a workload send every request, as the references do.
func (s Service) complete(ops []crashtable.Op) (all []crashtable.Op) {
	sent := map[int]bool{}
	for i, op := range slices.Concat(ops, each(orders(len(s.Requests))[0], afterLast)) {
		if !sent[op["request"]] || (i < len(ops) && !s.SendsOnce) {
			all = append(all, op)
		}
		sent[op["request"]] = true
	}
	return all
}

// spans gives every call of the first row every fault. The other rows repeat most of those calls.
func (d *serviceDriver) spans() []crashtable.Span {
	spans := []crashtable.Span{span("", crashtable.Idle, "", d.idle, d.run.FirstCheckup)}
	if len(d.run.Ops) == 0 || d.script.Name == coldCache {
		return spans
	}
	from := d.run.Ops[d.script.from].Submitted
	for _, group := range d.service.workers() {
		for _, worker := range group {
			working := span(d.script.Windows[0], crashtable.Working, worker, from, d.idle)
			working.Repeats = d.script.Name != inOrder
			working.Batches = d.script.Name == allAtOnce
			if !working.Repeats {
				working.Window = "in " + group[0]
			}
			if d.script.racing {
				working.Effort = crashtable.Racing
			}
			spans = append(spans, working)
		}
	}
	for _, role := range d.service.roles() {
		if d.script.Name == inOrder {
			start := span(atStartUp, crashtable.Starting, role, crashtable.Moment{}, d.started)
			start.Effort = crashtable.EveryStep
			spans = append(spans, start)
		}
	}
	return spans
}
