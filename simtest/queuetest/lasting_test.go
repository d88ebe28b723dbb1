//go:build fencepost_integration

package queuetest_test

// Harm that a fault leaves behind, large faults, and the checks that fit every subject.

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const (
	neverExits     bug = "idles after SIGTERM"
	exitsWhenEmpty bug = "exits only when the queue is empty"
	pollsBusily    bug = "polls without a pause while a job is leased"
	leaksSockets   bug = "leaves a connection open at each error"
	staysSlow      bug = "polls slowly for good after an error"
	tiresOut       bug = "stops for good after 50 s of errors"
	countsErrors   bug = "stops for good after four errors in a row"
	needsAPoller   bug = "lets its jobs expire if nobody polls for 40 s"
	haltsInLoop    bug = "halts if the twentieth call of its start fails"
	haltsIfSlow    bug = "halts if a step in the middle of its start times out"
	ackerDies      bug = "acknowledges nothing after an error"
	dropsFetched   bug = "drops a fetched job at its shutdown"
	forgetsSecond  bug = "drops a job that fails while another waits for its retry"

	backsOff bug = "doubles its pause at each error"
)

var leasedClaims = queuetest.Claims{
	Delivery: queuetest.AtLeastOnce, Recovery: 15 * time.Second, LongestJob: 4 * time.Second,
	Drain: 10 * time.Second, OneNextAttempt: true,
}

const leaseNext = `local now = tonumber(redis.call('time')[1])
if ARGV[1] == '1' then redis.call('expire', 'jobs', 40) end
local id = redis.call('zrangebyscore', 'jobs', 0, now, 'limit', 0, 1)[1]
if not id then return '' end
redis.call('zadd', 'jobs', now + 6, id)
return id`

// leased is a worker that retries a job by letting its lease expire. A bell wakes it.
type leased struct {
	db     *redis.Client
	bug    bug
	handle queuetest.Handler
	// errors counts those in a row, and hadError says that there has been any.
	errors   int
	hadError bool
}

func openLeased(b bug) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1}
		return queuetest.Queue{
			Enqueue: func(ctx context.Context, _ *simtest.Process, id string) error {
				db := redis.NewClient(new(options))
				defer db.Close()
				return db.Eval(ctx, `redis.call('zadd', 'jobs', 'nx', 0, ARGV[1]) return redis.call('rpush', 'bell', 1)`, nil, id).Err()
			},
			Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
				(&leased{db: redis.NewClient(new(options)), bug: b, handle: handle}).work(ctx)
				return nil
			},
		}
	}
}

func (l *leased) work(stop context.Context) {
	for i := 0; i < 24 && l.bug == haltsInLoop; i++ {
		if l.db.SAdd(stop, "topics", i).Err() != nil && i == 19 {
			<-stop.Done()
		}
	}
	if l.bug == haltsIfSlow && os.IsTimeout(l.db.SAdd(stop, "workers", 1).Err()) {
		<-stop.Done()
	}
	for busy := false; stop.Err() == nil || (busy && l.bug == exitsWhenEmpty); {
		busy = l.poll(stop)
	}
	if l.bug == neverExits {
		time.Sleep(time.Hour)
	}
}

func (l *leased) poll(stop context.Context) (busy bool) {
	ctx := context.Background()
	id, err := l.db.Eval(ctx, leaseNext, nil, l.bug == needsAPoller).Text()
	if err != nil {
		l.failed(stop)
		return false
	}
	l.errors = 0
	switch {
	case id != "":
		l.run(ctx, id)
	case l.bug == pollsBusily && l.db.ZCard(ctx, "jobs").Val() > 0:
	case l.bug == staysSlow && l.hadError:
		time.Sleep(5 * time.Second)
	default:
		if err := l.db.Do(ctx, "blpop", "bell", 1).Err(); err != nil && err != redis.Nil {
			time.Sleep(time.Second)
		}
	}
	return id != ""
}

func (l *leased) run(ctx context.Context, id string) {
	done := l.handle(ctx, id) == nil
	if !done && l.bug == forgetsSecond {
		done = !l.db.SetNX(ctx, "retrying", id, 3*time.Second).Val()
	}
	if done && (l.bug != ackerDies || !l.hadError) {
		l.db.ZRem(ctx, "jobs", id)
	}
}

func (l *leased) failed(stop context.Context) {
	l.errors++
	l.hadError = true
	switch {
	case l.bug == leaksSockets:
		_, _ = net.DialTimeout("tcp", l.db.Options().Addr, time.Second)
	case l.bug == tiresOut && l.errors > 50, l.bug == countsErrors && l.errors == 4:
		<-stop.Done()
	case l.bug == backsOff && l.errors > 3:
		pause(stop, min(time.Second<<l.errors, 10*time.Minute))
	}
	pause(stop, time.Second)
}

// mustBreak requires a cell of the column with the label, whose plan violates only the invariant.
func mustBreak(t *testing.T, report *simtest.Report, column, label, invariant string, replay func(simtest.Options) *simtest.Report) {
	t.Helper()
	if report.CrashTable == nil {
		mustPass(t, report)
	}
	cells := report.CrashTable.Cells
	i := slices.IndexFunc(cells, func(c simtest.CrashCell) bool { return c.Fault == column && strings.HasPrefix(c.Label(), label) })
	if i < 0 {
		t.Fatalf("want %s under %q in the %s", label, column, report.CrashTable)
	}
	if failures := replay(simtest.Options{Plan: cells[i].FullPlan}).Failures; len(failures) != 1 || failures[0].Violation.Property != invariant {
		t.Errorf("only %q may find it, but the cell's plan gives %v", invariant, failures)
	}
}

func TestEachGeneralMechanismFindsItsBug(t *testing.T) {
	refusals := only(faults.LoseCall, faults.Refuse)
	for i, c := range []struct {
		bug                      bug
		options                  simtest.Options
		column, label, invariant string
	}{
		{neverExits, only(faults.Terminate), "SIGTERM", "LINGERS", queuetest.WellBehaved},
		{exitsWhenEmpty, only(faults.Terminate), "SIGTERM", "LINGERS", queuetest.WellBehaved},
		{leaksSockets, refusals, "long outage", "LEAKS", queuetest.WellBehaved},
		{staysSlow, checking(faults.LoseCall), "lost request", "SLOW", queuetest.WellBehaved},
		{tiresOut, refusals, "long outage", "LOST", queuetest.JobsEnd},
		{countsErrors, checking(faults.LoseCall), "error burst", "HALTED", queuetest.LaterJobsRun},
		{needsAPoller, only(faults.Crash), "long outage", "LOST", queuetest.JobsEnd},
		{haltsInLoop, checking(faults.LoseCall), "lost request", "HALTED", queuetest.LaterJobsRun},
		{haltsIfSlow, checking(faults.Stall), "stalled call", "HALTED", queuetest.LaterJobsRun},
		{ackerDies, only(faults.LoseCall), "lost request", "FORKED", queuetest.OneNextAttempt},
		{forgetsSecond, only(faults.SetClock), "no fault", "LOST", queuetest.JobsEnd},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			long.MostCases(t, i)
			run := func(options simtest.Options) *simtest.Report {
				return explore(t, options, leasedClaims, openLeased(c.bug))
			}
			mustBreak(t, run(c.options), c.column, c.label, c.invariant, run)
		})
	}
}

func TestWellBehavedQueuePassesTheTableAndTheSearch(t *testing.T) {
	long.Only(t)
	report := explore(t, simtest.Options{Runs: 5, Shard: "0/4"}, leasedClaims, openLeased(none))
	mustPass(t, report)
	mustContain(t, strings.Join(report.Stages, ", "), "small workloads", "generated workloads", "faults in those workloads")
}

func TestBackoffAfterALargeFaultIsOnlyLate(t *testing.T) {
	report := explore(t, only(faults.LoseCall, faults.Refuse), leasedClaims, openLeased(backsOff))
	mustPass(t, report)
	wantLabel(t, report, "claimed", "long outage", "late")
}

func TestBadMannersFail(t *testing.T) {
	for b, want := range map[bug]string{pollsBusily: "without a pause", neverExits: "after SIGTERM"} {
		claims, options := leasedClaims, simtest.Options{Plan: "scene retry"}
		failures := explore(t, options, claims, openLeased(b)).Failures
		if len(failures) != 1 || !strings.Contains(failures[0].Violation.What, want) {
			t.Errorf("%s: %v", b, failures)
		}
	}
}

func TestGracefulStopMayDropNoFetchedJob(t *testing.T) {
	claims := leasedClaims
	claims.Delivery = queuetest.AtMostOnce
	for b, label := range map[bug]string{none: "ok", dropsFetched: "DROPPED"} {
		open := onRedis(push, func(stop context.Context, db *redis.Client, handle queuetest.Handler) {
			for _, id := range db.LPopCount(context.Background(), "jobs", 2).Val() {
				if b != dropsFetched || stop.Err() == nil {
					_ = handle(context.Background(), id) // there is no retry
				}
			}
		})
		wantLabel(t, explore(t, only(faults.Terminate), claims, open), "in a backlog", "SIGTERM", label)
	}
}

func TestEveryRunEndsWithACheckup(t *testing.T) {
	for _, scene := range []string{"scene start-up\n", "scene generated\n", ""} {
		options := simtest.Options{Plan: scene + "lose-request process=worker-1 point=redis.sadd occurrence=20"}
		if report := explore(t, options, leasedClaims, openLeased(haltsInLoop)); len(report.Failures) == 0 {
			t.Errorf("a halted worker passes with %q", scene)
		}
	}
}

func TestRepeatsDuringAFaultAreNotEndless(t *testing.T) {
	mustPass(t, explore(t, simtest.Options{Plan: "scene one-job\nrefuse-commands point=redis.zrem span=3m"}, leasedClaims, openLeased(none)))
}

func TestGeneratedWorkloadShrinks(t *testing.T) {
	const plan = `scene generated
op enqueue process=observer more=3
op enqueue process=observer after=3 fails=1 takes=2
op enqueue process=observer fails=1
op enqueue process=observer after=1 takes=1`
	report := explore(t, simtest.Options{Plan: plan}, leasedClaims, openLeased(forgetsSecond))
	const op = "op enqueue process=observer goroutine=1 "
	shrunk := report.Failures[0].Shrink().Outcome.Plan.String()
	if strings.Count(shrunk, op) != 2 || strings.Contains(shrunk, "after=3") || strings.Contains(shrunk, "takes=2") {
		t.Error(shrunk)
	}
}

func TestInvalidOpIsNamed(t *testing.T) {
	for plan, want := range map[string]string{
		"scene generated\nop send process=observer":            `only "enqueue"`,
		"scene generated\nop enqueue process=observer size=1":  `no field "size"`,
		"scene generated\nop enqueue process=observer takes=9": "from 0 to 2",
		"op enqueue process=observer":                          "scene generated",
	} {
		_, err := queuetest.Explore(simtest.Options{Plan: plan}, leasedClaims, openLeased(none))
		if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// No column has a truncated reply, so only the search meets the second bug.
func TestSearchFollowsAFailedTable(t *testing.T) {
	options := only(faults.Crash, faults.TruncateReply)
	options.Runs = 1
	options.Exclude = []simtest.Exclusion{{Peer: "redis", Kinds: []faults.Kind{faults.Crash}}}
	claims := queuetest.Claims{Delivery: queuetest.AtLeastOnce, Recovery: 5 * time.Second}
	report := explore(t, options, claims, onRedis(push, func(ctx context.Context, db *redis.Client, handle queuetest.Handler) {
		id, err := db.LPop(context.Background(), "jobs").Result()
		if err != nil && err != redis.Nil {
			panic(err)
		}
		if id != "" && handle(ctx, id) != nil {
			db.RPush(ctx, "jobs", id)
		}
	}))
	wantLabel(t, report, "in the handler", "crash", "LOST")
	mustContain(t, report.CrashTable.String(), "\nin the search: FAILS: ")
}
