package chaos

// Runs the table of a user's service: its rows, and then the faults at its commands.

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
	"github.com/fencepost-sim/fencepost/reports"
)

func (t *Table) runService(ctx context.Context, options player.Options, out io.Writer, result *TableReport) error {
	service, err := t.openService(ctx, options, out)
	if err == nil {
		defer service.close()
		err = t.prepare(service, out)
	}
	if err != nil {
		report := t.newReport()
		report.Result.Name = "the service"
		report.ofService = false // nothing is known of its handlers
		result.Reports = []*Report{report}
		return report.unlessInconclusive(ctx, err)
	}
	if service.repeated != nil {
		t.reportRepeatedJob(service, result)
		return nil
	}
	singles := t.newSingles(service, out)
	var rows []*Report
	var group errgroup.Group
	started := make(chan struct{})
	group.Go(func() (err error) {
		rows, err = t.runRows(ctx, service, out, func() { close(started) })
		return err
	})
	<-started
	if service.queue == nil { // more benches would have to start, and their load could spoil a row
		if err := group.Wait(); err != nil {
			return err
		}
	}
	if t.SingleFaults || service.queue != nil {
		group.Go(func() error { return singles.inject(ctx) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	keys, keysErr := service.tryKeys()
	if keysErr != nil && whyInconclusive(ctx, keysErr) == "" {
		return keysErr
	}
	fmt.Fprintln(out)
	result.Reports = rows
	result.addRows("service", service.collections)
	if len(singles.runs) > 0 || !singles.Holds() {
		result.Reports = append(result.Reports, singles.finish()...)
	}
	if len(singles.runs) > 0 {
		result.Tables = append(result.Tables, singles.windows())
	}
	if len(result.Reports) == 0 {
		return fmt.Errorf("--only %q: no row and no single fault of this service begins with it", t.Only)
	}
	requireOneChecked(result.Reports...)
	t.conclude(service, result)
	t.reportKeys(service, keys, result)
	if keysErr != nil && result.Holds() {
		t.unchecked(result, "the keys", "").inconclusive(whyInconclusive(ctx, keysErr))
	}
	return nil
}

// prepare measures a foreign queue's lease, and starts further benches meanwhile.
func (t *Table) prepare(service *service, out io.Writer) error {
	if service.queue == nil || service.repeated != nil {
		return nil
	}
	if t.Only == "" {
		service.pool.widen()
	}
	if service.life.Claim == "" {
		return nil
	}
	fmt.Fprintln(out, "measuring the lease: a worker is killed after its claim")
	base, err := service.referenceOf(1)
	if err == nil {
		service.measure(base)
	}
	return err
}

// conclude adds the guarantees, and a report for each thing that no row has checked.
func (t *Table) conclude(service *service, result *TableReport) {
	result.scope = service.scope()
	for _, g := range guarantees {
		line, isChecked := g.verdict(result.Reports, service.queue != nil)
		result.guarantees = append(result.guarantees, line)
		if !isChecked && t.Only == "" {
			t.unchecked(result, g.keys[0], line)
		}
	}
	if why := service.uncompared(); why != "" {
		t.unchecked(result, "the data", "").inconclusive(why)
	}
	if err := seccomp.Available(); err != nil {
		t.unchecked(result, "direct connections", notCheckedPrefix+"a call that ignores the proxy variables is neither stopped nor seen: "+err.Error())
	}
	result.provisos = t.provisos(service.assumptions())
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
	service *service
	out     io.Writer
	// everyError is the round of the job that always fails, which two rows need.
	everyError func() (*player.Round, error)
}

// runRows runs as many rows of the protocol at once as a reference has samples, and those of a
// foreign queue on all benches. It calls started once each has asked for its bench.
func (t *Table) runRows(ctx context.Context, service *service, out io.Writer, started func()) ([]*Report, error) {
	runner := rowRunner{Table: t, service: service, out: out}
	var parallel errgroup.Group
	rows := service.life.ProtocolRows()
	if service.queue == nil {
		parallel.SetLimit(min(samples, t.benches()))
	} else {
		rows = service.life.ForeignRows(t.Plan.Workers)
		everyError := rowNamed(rows, player.ErrorEveryTime)
		runner.everyError = sync.OnceValues(func() (*player.Round, error) { return service.pool.try(everyError) })
	}
	rows = t.selected(rows)
	done := make([]*Report, len(rows))
	for _, isLong := range []bool{true, false} { // the rows that take many leases begin first
		for i, row := range rows {
			if isLong != (row.Name == player.CrashEveryTime || row.Name == player.ErrorEveryTime) {
				continue
			}
			parallel.Go(func() (err error) {
				done[i], err = runner.run(row)
				return done[i].unlessInconclusive(ctx, err)
			})
			time.Sleep(queueTime)
		}
	}
	started()
	return done, parallel.Wait()
}

func rowNamed(rows []player.Trial, name string) player.Trial {
	return rows[slices.IndexFunc(rows, func(row player.Trial) bool { return row.Name == name })]
}

// run repeats a row while a stall of the machine leaves it open.
func (r *rowRunner) run(row player.Trial) (report *Report, err error) {
	for range rowTries {
		report = r.rowReport(row.Name)
		report.isForeign = r.service.queue != nil
		report.collections = r.service.collections
		report.life = r.service.life
		round, checks, err := r.try(row)
		if err != nil {
			return report, err
		}
		r.service.judging.Lock()
		report.judgeRow(row, round, checks)
		report.countUnknown()
		fmt.Fprintf(r.out, "%s: %s\n", row.Name, report.progress())
		r.service.judging.Unlock()
		if !round.Settled || !report.isSpoiled() {
			break
		}
	}
	return report, nil
}

func (r *rowRunner) try(row player.Trial) (*player.Round, []reports.Check, error) {
	s := r.service
	if row.Absent != "" {
		return &player.Round{Settled: true, Absent: row.Absent}, nil, nil
	}
	if row.Name == player.ErrorEveryTime {
		round, err := r.everyError()
		if err != nil {
			return nil, nil, err
		}
		return round, s.check(row, round, nil), nil
	}
	round, checks, err := s.try(row)
	if err != nil || row.Name != player.CrashEveryTime || s.queue == nil || round.Unreached != "" {
		return round, checks, err
	}
	failing, err := r.everyError()
	if err == nil && isViolated(limitCheck(round.Trace, failing.Trace, s.life)) { // the queue may only have backed off
		patient := rowNamed(s.life.ForeignRows(r.Plan.Workers), player.ErrorEveryTime)
		patient.Patient = true
		failing, err = s.pool.try(patient)
	}
	if err != nil {
		return nil, nil, err
	}
	base, err := s.referenceOf(1)
	if err == nil && base.dueLater(failing.Data) == "" {
		checks = append(checks, limitCheck(round.Trace, failing.Trace, s.life))
	}
	return round, checks, err
}
