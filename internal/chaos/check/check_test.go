package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

const (
	paid = `POST /charges {"idempotency_key": "a"}`
	// A job without faults, and with a crash before its effect and after it.
	plainly   = "a claim, a pay, a end"
	stopped   = "a claim, a fault, b claim 60s, b pay, b end"
	recovered = "a claim, a pay, a fault, b claim 60s, b pay, b end"
)

func TestEachHarmIsNamedWithItsField(t *testing.T) {
	const line, account = `ledger {"kind": "charge"}`, `accounts {"_id": 1, "balance": 20}`
	for want, left := range map[string][]string{
		"":                                   {job(""), line, account, paid},
		"doubled in ledger":                  {job(""), line, line, account, paid},
		"lost in ledger":                     {job(""), account, paid},
		"doubled in accounts.balance":        {job(""), line, `accounts {"_id": 1, "balance": 40}`, paid},
		"lost in accounts.balance":           {job(""), line, `accounts {"_id": 1, "balance": 10}`, paid},
		"convergence, undone in jobs.status": {`jobs {"_id": 1, "status": "open"}`, line, account, paid},
		"doubled in " + charge:               {job(""), line, account, paid, `POST /charges {"idempotency_key": "b"}`},
		"extra in POST pay.example/refunds":  {job(""), line, account, paid, `POST /refunds {}`},
	} {
		e := evidenceOf(t, "", runOf(plainly, job(""), line, account, paid))
		if got := e.with(crash, runOf(recovered, left...)).last().names(); got != want {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}

func TestOnlyAControlOrTheUserExcusesAField(t *testing.T) {
	once, twice := job(`, "attempts": 1`), job(`, "attempts": 2`)
	for name, c := range map[string]struct {
		control    *history.Run
		correction string
		want       string
	}{
		"no control":                 {runOf(recovered, twice, paid), "lease=1s", "doubled in jobs.attempts"},
		"a control":                  {runOf(stopped, twice, paid), "lease=1s", ""},
		"a control of another field": {runOf(stopped, job(`, "attempts": 1, "error": "down"`), paid), "lease=1s", "doubled in jobs.attempts"},
		"a control that pays twice":  {runOf(stopped+", b pay", twice, paid), "lease=1s", "doubled in jobs.attempts"},
		"the user's word":            {runOf(recovered, twice, paid), "bookkeeping=jobs.attempts", ""},
		"the user's denial":          {runOf(stopped, twice, paid), "bookkeeping=", "doubled in jobs.attempts"},
	} {
		e := evidenceOf(t, "", runOf(plainly, once, paid), c.correction)
		if got := e.with(crash, c.control, runOf(recovered, job(`, "attempts": 6`), paid)).last().names(); got != c.want {
			t.Errorf("%s: want %q, got %q", name, c.want, got)
		}
	}
}

func TestAControlExcusesNoWorkThatItHasRepeatedOrUndone(t *testing.T) {
	const stock = `stock {"_id": "widget", "free": 5}`
	for want, c := range map[string]struct{ plain, control *history.Run }{
		"doubled in jobs.cents": {
			runOf("a claim, a credit, a pay, a end", job(`, "cents": 100`), paid),
			runOf("a claim, a credit, a fault, b claim, b credit, b pay, b end", job(`, "cents": 200`), paid),
		},
		"doubled in stock.free": {
			runOf(plainly, job(""), stock, paid),
			runOf("a claim, a fault, a restock, a fail, b claim, b pay, b end", job(""), `stock {"_id": "widget", "free": 6}`, paid),
		},
		"": { // a copy of the count
			runOf("a claim, a pay, a archive, a end", job(""), `archive {"_id": 1, "attempts": 1}`, paid),
			runOf("a claim, a fault, b claim, b pay, b archive, b end", job(""), `archive {"_id": 1, "attempts": 2}`, paid),
		},
	} {
		if got := evidenceOf(t, "", c.plain).with(refusal, c.control).last().names(); got != want {
			t.Errorf("want %q, got %q", want, got)
		}
	}
}

func TestALockMayBeLeftBehindOnceAControlHasTakenItOver(t *testing.T) {
	plain := runOf("a lock, a pay, a end, a unlock", job(""), paid)
	left := runOf("a lock, a pay, a end, a fault", job(""), `locks {"_id": 1}`, paid)
	if got := evidenceOf(t, "", plain).with(crash, left).last().names(); got != "undone in locks" {
		t.Errorf("without a control: got %q", got)
	}
	control := runOf("a lock, a fault, b lock 60s, b pay, b end, b unlock", job(""), paid)
	if got := evidenceOf(t, "", plain).with(crash, control, left).last().names(); got != "" {
		t.Errorf("with a control: got %q", got)
	}
}

func TestIdleWorkersExcuseAFieldAndNotItsDocument(t *testing.T) {
	plain := runOf("a claim, a total, a end", job(""), `stats {"_id": "all", "cents": 100, "seenAt": 1}`)
	for want, left := range map[string]string{"": `"cents": 100, "seenAt": 9`, "doubled in stats.cents": `"cents": 200, "seenAt": 9`} {
		run := runOf("a claim, a total, a fault, b claim, b total, b end", job(""), `stats {"_id": "all", `+left+`}`)
		if got := evidenceOf(t, "a tick, a tick", plain).with(crash, run).last().names(); got != want {
			t.Errorf("want %q, got %q", want, got)
		}
	}
	if gaps := Judge(evidenceOf(t, "a count, a count", plain).with(crash, plain)).Gaps; len(gaps) != 1 || gaps[0].Name != "stats.cents" {
		t.Errorf("a field that both write: got %+v", gaps)
	}
}

func TestAFixIsNamedOnlyIfItFits(t *testing.T) {
	limited := func(calls string) string { return `limits {"_id": "api", "calls": ` + calls + `}` }
	e := evidenceOf(t, "", runOf("a claim, a limit, a pay, a end", job(""), limited("1"), paid))
	row := e.with(crash, runOf("a claim, a limit, a fault, b claim, b limit, b pay, b end", job(""), limited("2"), paid, "POST /refunds {}")).last()
	fixes := map[string]string{}
	for _, f := range row.Findings {
		fixes[f.Name()] = f.Fix
	}
	wantAll(t, fixes["doubled in limits.calls"], "--ignore limits.calls")
	wantAll(t, fixes["extra in POST pay.example/refunds"], "only when no attempt will follow")
	twice := e.with(crash, runOf("a claim, a limit, a fault, b claim, b limit, b pay, b end", job(""), limited("0"), paid)).last()
	wantAll(t, twice.Findings[0].Fix, "subtracted twice")
	stuck := e.with(crash, runOf("a claim, a fault", `jobs {"_id": 1, "status": "open"}`)).last()
	for _, f := range stuck.Findings {
		if f.Subject != "" {
			wantAll(t, f.Fix, "let a claim expire")
		}
	}
	wantAll(t, stuck.names(), "convergence, lost in "+charge, "next attempt")
}

func gapsOf(e *Evidence) (names []string) {
	for _, gap := range Judge(e).Gaps {
		if gap.Known == "" {
			names = append(names, gap.Name)
		}
	}
	return names
}

func TestAPassNeedsARunInWhichEachGuaranteeWasAtStake(t *testing.T) {
	e := evidenceOf(t, "", runOf(plainly, job(""), paid))
	e.IsPartial = false
	frozen := runOf("a claim, a pay, a fault, b claim, b pay, a end futile, b end", job(""), paid)
	wantGaps := func(why string, want ...string) {
		t.Helper()
		if got := gapsOf(e); !slices.Equal(got, want) {
			t.Errorf("%s: want the gaps %q, got %q", why, want, got)
		}
	}
	wantGaps("no run", "faults")
	e.with(crash, runOf(plainly+", a fault", job(""), paid)).with(freeze, frozen)
	wantGaps("no takeover", Fencing, NextAttempt)
	e.with(crash, runOf(recovered, job(""), paid))
	frozen.HasRival = true
	wantGaps("all at stake")
	atEnd := runOf("a claim, a pay, a fault, a end", job(""), paid)
	e.with(rows.Trial{Name: rows.HeartbeatStall, Experiment: freeze.Experiment}, atEnd)
	wantGaps("no takeover before the end", Fencing)
	atEnd.HasRival = true
	e.with(rows.Trial{Name: "missed"}, &history.Run{Unreached: "its command was not sent again"})
	wantGaps("a fault is missing", "missed")
	if err := e.Known.Add("unchecked missed"); err != nil {
		t.Fatal(err)
	}
	wantGaps("that is accepted")
}

func TestAPassNeedsAJobThatSucceeds(t *testing.T) {
	e := evidenceOf(t, "", runOf(plainly, job(""), paid))
	printed := runOf("a claim, a pay, a fail, a claim, a pay, a fail")
	printed.Trace = append(printed.Trace, history.Step{Process: "a", Kind: history.Output, Name: "no such customer"})
	busy := runOf("a claim, a renew, a renew")
	busy.Settled = false
	for want, run := range map[string]*history.Run{
		"its handler fails. a has printed: no such customer. If the handler needs more of an answer than an id, give --mock": printed,
		`keep sending "renew"`:                     busy,
		"has written to jobs, but the workers":     runOf("a claim futile"),
		"the publisher has exited without writing": {Settled: true},
	} {
		wantAll(t, WhyFailed(run, e.Queue), want)
	}
	if why := WhyFailed(runOf("a claim, a pay, a claim, a note, a end"), e.Queue); why != "" {
		t.Errorf("a job with two stages: %s", why)
	}
	unseen := runOf("a claim, a end", job(""))
	if got := gapsOf(evidenceOf(t, "", unseen).with(crash, unseen)); !slices.Equal(got, []string{"handler"}) {
		t.Errorf("a job without an effect: got %q", got)
	}
	for status, want := range map[string][]string{"done": {OfReference}, "dead": nil} {
		failing := runOf("a claim, a starts, a fault, a fail, a claim, a starts, a fault, a end", `jobs {"_id": 1, "status": "`+status+`"}`)
		e := evidenceOf(t, "", runOf(plainly, job(""), paid)).with(rows.Trial{Name: rows.ErrorEveryTime}, failing)
		if got := gapsOf(e); !slices.Equal(got, want) {
			t.Errorf("a job that always fails is %s: got %q", status, got)
		}
	}
}

func TestAJobThatStillWaitsIsNotLost(t *testing.T) {
	waiting := runOf("a claim, a fault, a fail", `jobs {"_id": 1, "status": "open"}`)
	waiting.Data.Due = map[string]time.Duration{"jobs.due": 20 * time.Hour}
	row := evidenceOf(t, "", runOf(plainly, job(""), paid)).with(refusal, waiting).last()
	if wantAll(t, row.Open, "jobs.due is due in 20h"); len(row.Findings) > 0 {
		t.Errorf("got %s", row.names())
	}
}

func TestDataThatDiffersWithoutFaultsIsAGap(t *testing.T) {
	const line = `ledger {"kind": "charge"}`
	plain := runOf(plainly, job(""), line, paid)
	e := evidenceOf(t, "", plain).with(crash, runOf(recovered, job(""), paid))
	e.References[1] = NewReference([]*history.Run{plain, runOf(plainly, job(""), line, line, paid), plain}, nil, e.Queue)
	if got := gapsOf(e); !slices.Equal(got, []string{"ledger"}) || e.last().names() != "" {
		t.Errorf("got the gaps %q, and %q", got, e.last().names())
	}
}

func TestAPreviewHasNoFindingThatAControlHasExcused(t *testing.T) {
	counted := func(n string) string { return job(`, "attempts": ` + n) }
	e := evidenceOf(t, "", runOf("a claim, a tally, a pay, a end", counted("1"), paid))
	often := Result{Trial: crash, Run: runOf(recovered, counted("7"), paid)}
	if got := Preview(e, often).names(); got != "doubled in jobs.attempts" {
		t.Errorf("without a control: got %q", got)
	}
	e.with(crash, runOf("a claim, a tally, a fault, b claim 60s, b pay, b end", counted("2"), paid))
	if got := Preview(e, often).names(); got != "" {
		t.Errorf("with a control: got %q", got)
	}
}

func TestAJobThatHasEndedBeforeItsWorkNeedsALaterEnd(t *testing.T) {
	e := evidenceOf(t, "", runOf("a end, a pay", job(""), paid))
	row := e.with(crash, runOf("a end, a fault", job(""))).last()
	i := slices.IndexFunc(row.Findings, func(f Finding) bool { return f.Kind == NextAttempt })
	if i < 0 || row.Findings[i].Fix != durableClaim {
		t.Errorf("got %+v", row.Findings)
	}
}

func TestWhichJobsOfABatchShareAWorkerIsNoDifference(t *testing.T) {
	signed := func(trace string, workers ...string) *history.Run {
		var left []string
		for i, worker := range workers {
			left = append(left, fmt.Sprintf(`jobs {"_id": %d, "status": "done", "holder": "%s"}`, i+1, strings.Repeat(worker, 8)))
		}
		return runOf(trace, append(left, paid)...)
	}
	e := evidenceOf(t, "", signed(plainly, "a1f"))
	e.Queue, _ = e.Queue.WithLife([]*history.Run{signed(plainly, "a1f"), signed(plainly, "b2e")}, nil) // it has no corrections
	const twice = plainly + ", " + plainly
	e.References[2] = NewReference([]*history.Run{signed(twice, "a1f", "b2e"), signed(twice, "c3d", "d4c"), signed(twice, "e5b", "f6a")}, nil, e.Queue)
	batch := rows.Trial{Name: "a batch", Events: 2}
	if got := e.with(batch, signed(recovered+", "+plainly, "a7a", "a7a")).last().names(); got != "" {
		t.Errorf("got %q", got)
	}
}

func TestASubtractionIsLostIfItsNumberIsHigher(t *testing.T) {
	stock := func(free string) string { return `stock {"_id": "widget", "free": ` + free + `}` }
	for free, want := range map[string]string{"5": "lost in stock.free", "3": "doubled in stock.free"} {
		e := evidenceOf(t, "", runOf("a claim, a take, a end", job(""), stock("4")))
		if got := e.with(crash, runOf("a claim, a take, a fault, b claim 60s, b end", job(""), stock(free))).last().names(); got != want {
			t.Errorf("with %s left: want %q, got %q", free, want, got)
		}
	}
}
