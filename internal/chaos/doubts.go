package chaos

// The findings of a service's table that belong to no row.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/chaos/study"
)

// reportRepeatedJob makes a run without faults that has repeated a job the only row of a table.
func (t *Table) reportRepeatedJob(service *study.Study, result *TableReport) {
	trial := rows.Sample(1, false)
	row := t.rowReport(trial.Name)
	row.life = service.Queue()
	row.judgeRow(trial, service.Repeated.Round, service.Repeated.Checks)
	result.Reports = []*Report{row}
	result.addRows(t.title(), nil)
	rest := t.newReport()
	rest.Result.Name = "the faults"
	rest.isSummary = true
	rest.inconclusive("none was injected, since several workers run one job even without a fault; " +
		"if only one process of your service ever runs, give --workers 1")
	result.Reports = append(result.Reports, rest)
}

// reportKeys adds what a round of several jobs has shown. A shared key may be meant, as for the
// customer of three orders, so it only limits a pass. One that is refused is a failure.
func (t *Table) reportKeys(q *queue.Description, plain history.Data, round *player.Round, result *TableReport) {
	report := t.rowReport("three jobs without a fault")
	report.Result.Reproduce = t.Again
	report.life = q
	report.isSummary = true
	shared := strings.Join(check.SharedKeys(plain, round.Data), ", ")
	switch {
	case round.Trace.FirstRefusal() >= 0:
		report.judgeRow(rows.Trial{Name: report.window}, round, check.RefusedKeys(round.Data))
	case shared != "":
		result.doubts = append(result.doubts, "Different jobs have sent one idempotency key in "+shared+", so only the first job's call has had an effect")
		report.Result.Skipped = notCheckedPrefix + "whether different jobs are meant to share the key of " + shared +
			". If not, their calls are lost: derive the key from the job's ID. If they are, publish jobs that share nothing"
	default:
		return
	}
	result.Reports = append(result.Reports, report)
}

// reportPresumed limits a pass if something was left out of the comparison on a guess alone.
func (t *Table) reportPresumed(presumed []string, result *TableReport) {
	if len(presumed) == 0 {
		return
	}
	names := strings.Join(presumed, ", ")
	result.doubts = append(result.doubts, "Only a repeated handler has left "+names+", which was not compared")
	t.unchecked(result, "the bookkeeping", notCheckedPrefix+"whether this is the queue's record of attempts, or the handler's data: "+names+
		". Say which by giving the line \"bookkeeping\" of the queue's description, with or without it")
}

// reportDistrusted limits a pass if no call to a host has ever come through.
func (t *Table) reportDistrusted(result *TableReport) {
	if hosts := t.Service.Routes.Distrusted(); len(hosts) > 0 {
		result.doubts = append(result.doubts, "No call to "+strings.Join(hosts, ", ")+" has got past its TLS handshake")
		t.unchecked(result, "the calls to "+strings.Join(hosts, ", "), notCheckedPrefix+study.WhyDistrusted(hosts))
	}
}
