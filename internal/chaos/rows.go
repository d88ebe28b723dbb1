package chaos

// Runs the table of any worker: its rows, and then the faults at its commands.

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
	"github.com/fencepost-sim/fencepost/internal/chaos/study"
)

func (t *Table) runService(ctx context.Context, options player.Options, out io.Writer, result *TableReport) error {
	service, err := t.openStudy(ctx, options, out)
	if err == nil {
		defer service.Close()
		err = t.prepare(service, out)
	}
	if err != nil {
		report := t.newReport()
		report.Result.Name = "the service"
		report.ofService = false // nothing is known of its handlers
		result.Reports = []*Report{report}
		return report.unlessInconclusive(ctx, err)
	}
	if service.Repeated != nil {
		t.reportRepeatedJob(service, result)
		return nil
	}
	runner := &rowRunner{Table: t, service: service, out: out}
	singles := t.newSingles(service, &runner.judging, out)
	isForeign := !service.Queue().IsProtocol()
	var done []*Report
	var group errgroup.Group
	started := make(chan struct{})
	group.Go(func() (err error) {
		done, err = runner.runAll(ctx, func() { close(started) })
		return err
	})
	<-started
	if !isForeign { // more benches would have to start, and their load could spoil a row
		if err := group.Wait(); err != nil {
			return err
		}
	}
	if t.SingleFaults || isForeign {
		group.Go(func() error { return singles.inject(ctx) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	presumed, lastErr := service.Presumed()
	var keys *player.Round
	if lastErr == nil {
		keys, lastErr = service.TryKeys()
	}
	if lastErr != nil && whyInconclusive(ctx, lastErr) == "" {
		return lastErr
	}
	fmt.Fprintln(out)
	result.Reports = done
	result.addRows(t.title(), service.Collections)
	if len(singles.runs) > 0 || !singles.Holds() {
		result.Reports = append(result.Reports, singles.finish()...)
	}
	if len(singles.runs) > 0 {
		result.Tables = append(result.Tables, singles.windows())
	}
	if len(result.Reports) == 0 {
		return fmt.Errorf("--only %q: no row and no single fault of this service begins with it. With these flags it has:\n  %s",
			t.Only, strings.Join(append(rows.NamesOf(service.Rows()), singles.offered...), "\n  "))
	}
	requireOneChecked(result.Reports...)
	t.conclude(service, result)
	t.reportPresumed(presumed, result)
	t.reportDistrusted(result)
	if keys != nil {
		t.reportKeys(service.Queue(), service.Plain.Data, keys, result)
	}
	if lastErr != nil && result.Holds() {
		t.unchecked(result, "the last runs", "").inconclusive(whyInconclusive(ctx, lastErr))
	}
	return nil
}

// prepare measures a foreign queue's lease, and starts further benches meanwhile.
func (t *Table) prepare(service *study.Study, out io.Writer) error {
	if service.Repeated != nil {
		return nil
	}
	if t.Only == "" && !service.Queue().IsProtocol() {
		service.Widen()
	}
	return service.MeasureLease(out)
}

// conclude adds the guarantees, and a report for each thing that no row has checked.
func (t *Table) conclude(service *study.Study, result *TableReport) {
	result.scope = service.Scope()
	result.description = service.Description()
	for _, g := range guarantees {
		line, isChecked := g.verdict(result.Reports, !service.Queue().IsProtocol())
		result.guarantees = append(result.guarantees, line)
		if !isChecked && t.Only == "" {
			// A worker that claims nothing has no lease, so no check is missing.
			t.unchecked(result, g.keys[0], line).isAbsent = len(service.Queue().Claims) == 0
		}
	}
	if why := service.Uncompared(); why != "" {
		t.unchecked(result, "the data", "").inconclusive(why)
	}
	if err := seccomp.Available(); err != nil && !t.Service.IsBuiltIn() {
		t.unchecked(result, "direct connections", notCheckedPrefix+"a call that ignores the proxy variables is neither stopped nor seen: "+err.Error())
	}
	result.assumptions = service.Assumptions()
}

// unchecked adds the report of something that no row has checked.
func (t *Table) unchecked(result *TableReport, name, why string) *Report {
	report := t.newReport()
	report.Result.Name = name
	report.Result.Skipped = why
	report.isSummary = true
	result.Reports = append(result.Reports, report)
	return report
}

// queueTime lets a row ask for its bench before the next does. Only the speed depends on it.
const queueTime = 5 * time.Millisecond

// rowRunner runs the rows of one table.
type rowRunner struct {
	*Table
	service *study.Study
	out     io.Writer
	// judging guards the known lines, and the output of the progress.
	judging sync.Mutex
}

// protocolRowsAtOnce is the number of benches that the runs without faults have started.
const protocolRowsAtOnce = 3

// runAll runs the rows side by side. It calls started once each has asked for its bench.
func (r *rowRunner) runAll(ctx context.Context, started func()) ([]*Report, error) {
	var parallel errgroup.Group
	if r.service.Queue().IsProtocol() {
		parallel.SetLimit(min(protocolRowsAtOnce, r.service.Benches()))
	}
	selected := r.selected(r.service.Rows())
	done := make([]*Report, len(selected))
	for _, isLong := range []bool{true, false} { // the rows that take many leases begin first
		for i, row := range selected {
			if isLong != row.Experiment.EveryTime {
				continue
			}
			parallel.Go(func() (err error) {
				done[i], err = r.run(row)
				return done[i].unlessInconclusive(ctx, err)
			})
			time.Sleep(queueTime)
		}
	}
	started()
	return done, parallel.Wait()
}

// run repeats a row while a stall of the machine leaves it open.
func (r *rowRunner) run(row rows.Trial) (report *Report, err error) {
	for range study.Tries {
		report = r.rowReport(row.Name)
		report.life = r.service.Queue()
		report.isForeign = !report.life.IsProtocol()
		report.collections = r.service.Collections
		round, checks, err := r.service.Try(row)
		if err != nil {
			return report, err
		}
		r.judging.Lock()
		report.judgeRow(row, round, checks)
		report.countUnknown()
		fmt.Fprintf(r.out, "%s: %s\n", row.Name, report.progress())
		r.judging.Unlock()
		if !round.Settled || !report.isSpoiled() {
			break
		}
	}
	return report, nil
}
