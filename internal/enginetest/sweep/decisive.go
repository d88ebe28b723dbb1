package sweep

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// A decisiveRun makes a condition decisive that needs a rarer coincidence than a sweep produces.
type decisiveRun struct {
	why      string
	workload scenarios.Workload
	faults   []string
	// withMutant has further faults, at steps that only the run of the mutant reaches.
	withMutant []string
	// schedules is how many seeded ones are run, if the coincidence is a race. Default: none.
	schedules int
}

type (
	topics  = []scenarios.TopicLoad
	options = engine.SubscribeOptions
)

// staggered is a backlog whose odd events become due one after the other, from 8 s on.
var staggered = topics{{Events: 6, Pause: time.Second, Delay: 8 * time.Second}}

// reminders are more waiting deliveries than one pass of recovery scans, at one to a page.
var reminders = scenarios.TopicLoad{
	Name: "reminders", Events: 10, Together: 10, Delay: 20 * time.Second, DelayAll: true, Options: options{Unordered: true},
}

var failsOnce = scenarios.TopicLoad{Name: "fails", Options: options{Unordered: true}, Do: scenarios.Work{FailFirst: 1}}

var decisiveRuns = []decisiveRun{
	{
		why:      "a group that begins with the latest event joins long after several",
		workload: scenarios.Workload{Latest: true, JoinAt: 30 * time.Second, StayFor: time.Minute, Topics: topics{{Events: 3, Pause: time.Second}}},
	},
	{
		why:      "an unlocked attempt succeeds elsewhere while its first worker repeats a lost outcome",
		workload: scenarios.Workload{Replicas: 2, Topics: topics{{Options: options{Unordered: true}}}},
		faults: []string{
			"unlock process=any point=attempt.succeed position=before",
			"lose-request process=any point=attempt.succeed position=before",
			"stall process=any point=attempt.succeed position=before occurrence=2 span=8s",
		},
	},
	{
		why:      "the first prefetched event is not due",
		workload: scenarios.Workload{JoinAt: 9500 * time.Millisecond, Topics: staggered},
	},
	{
		why:      "a hand-off meets an event that is not due",
		workload: scenarios.Workload{JoinAt: 11500 * time.Millisecond, Topics: staggered},
	},
	{
		why:      "an operator skips the next event before a hand-off arrives",
		workload: scenarios.Workload{JoinAt: time.Second, OperateAt: 2 * time.Second, Topics: topics{{Events: 4, Together: 4}}},
		faults:   []string{"stall process=any point=order.handoff position=before span=3s"},
	},
	{
		why: "an operator skips the first prefetched event before it is claimed",
		workload: scenarios.Workload{OperateAt: 2500 * time.Millisecond, Topics: topics{{
			Events: 4, Pause: time.Second, Do: scenarios.Work{SnoozeUntil: 8 * time.Second, Only: 1},
		}}},
		faults: []string{
			"stall process=operator point=operator.skip.attempt position=before span=7s",
			"stall process=any point=event.read position=unanswered occurrence=4 span=3s",
		},
	},
	{
		why: "an operator skips a candidate before the claim of its batch arrives",
		workload: scenarios.Workload{
			Workers: 3, JoinAt: time.Second, OperateAt: 2 * time.Second,
			Topics: topics{{Events: 3, Together: 3, Options: options{Unordered: true}}},
		},
		faults: []string{"stall process=any point=attempt.claim position=before span=3s"},
	},
	{
		why: "a claim meets a skipped attempt, while the index that has only pending ones is missing",
		workload: scenarios.Workload{
			OperateAt: 2 * time.Second, Topics: topics{{Delay: 8 * time.Second, Options: options{Unordered: true}}},
		},
		faults: []string{
			"drop-indexes process=operator point=operator.resume position=before",
			"stall process=worker-1 point=startup.indexes.create position=before occurrence=5 span=1m",
		},
	},
	{
		why: "the release of a batch arrives after its attempts were reaped",
		workload: scenarios.Workload{
			Workers: 3, JoinAt: time.Second, Topics: topics{{Events: 3, Together: 3, Options: options{Unordered: true}}},
		},
		faults: []string{
			"lose-reply process=any point=attempt.claim position=unanswered",
			"stall process=any point=attempt.release position=before span=50s",
		},
	},
	{
		why: "a process closes just after a batch is claimed, so one attempt runs and another is released",
		workload: scenarios.Workload{
			Replicas: 2, Workers: 3, JoinAt: time.Second, RollAt: 2 * time.Second,
			Topics: topics{{Events: 6, Together: 6, Options: options{Unordered: true}, Do: scenarios.Work{Time: 10 * time.Second}}},
		},
		faults:    []string{"stall process=worker-1 point=event.read position=unanswered span=1s"},
		schedules: 40,
	},
	{
		why:      "a worker prefetches while another group has older deliveries",
		workload: scenarios.Workload{Groups: 2, JoinAt: time.Second, Topics: topics{{Events: 12, Together: 12}}},
		faults:   []string{"freeze process=shipping-worker-1 point=order.claim position=before span=5s"},
	},
	{
		why: "a worker prefetches while a topic that it does not serve has an older delivery",
		workload: scenarios.Workload{Replicas: 2, Partial: true, JoinAt: time.Second, Topics: topics{
			{Name: "older"}, {Name: "backlog", Events: 12, Together: 12},
		}},
		faults: []string{"freeze process=worker-2 point=order.claim position=before span=5s"},
	},
	{
		why:      "a process repairs its own failed write while another group has a delivery to repair",
		workload: scenarios.Workload{Groups: 2, Topics: topics{{Do: scenarios.Work{FailFirst: 1}}}},
		faults: []string{
			"freeze process=shipping-worker-1 point=delivery.fail position=before span=10s",
			"lose-request process=worker-1 point=attempt.retry position=before",
		},
	},
	{
		why: "a further page of the scan for repairs meets another group's delivery",
		workload: scenarios.Workload{Groups: 2, ReconcileBatch: 1, Topics: topics{{
			Events: 2, Pause: time.Second, Delay: 20 * time.Second,
			Options: options{Unordered: true}, Do: scenarios.Work{FailFirst: 1},
		}}},
		faults: []string{"freeze process=shipping-worker-1 point=delivery.fail position=before span=10s"},
	},
	{
		why:      "a scan of a long backlog looks at recent changes, while another group has a failure to follow up",
		workload: scenarios.Workload{Groups: 2, ReconcileBatch: 1, Topics: topics{failsOnce, reminders}},
		faults:   []string{"freeze process=shipping-worker-1 point=delivery.fail position=before span=10s"},
	},
	{
		why:      "another group has a success to follow up",
		workload: scenarios.Workload{Groups: 2, ReconcileBatch: 1, Topics: topics{{Name: "succeeds"}, reminders}},
		faults:   []string{"freeze process=shipping-worker-1 point=delivery.succeed position=before span=15s"},
	},
	{
		why:      "a topic that the scanning replica does not serve has a failure and then a success to follow up",
		workload: scenarios.Workload{Replicas: 2, Partial: true, ReconcileBatch: 1, Topics: topics{failsOnce, reminders}},
		faults: []string{
			"freeze process=worker-2 point=attempt.retry position=before span=5s",
			"freeze process=worker-2 point=delivery.succeed position=before span=10s",
		},
	},
	{
		why: "a queued repair meets a delivery that has ended, and whose attempts have expired before it",
		workload: scenarios.Workload{
			LockTimeout: lease, HistoryRetention: 2 * time.Second, StayFor: 130 * time.Second,
			Topics: topics{{Options: options{Unordered: true, MaxRetries: 1}}},
		},
		faults: []string{
			"lose-reply process=any point=delivery.succeed position=unanswered",
			"refuse-commands process=any point=retention.delivery position=before span=90s",
		},
		withMutant: []string{
			"lose-reply process=any point=attempt.create position=unanswered",
			"refuse-commands process=any point=reconcile.attempts position=before span=58s",
		},
	},
	{
		why: "a further page of the scan for repairs meets such a delivery",
		workload: scenarios.Workload{
			LockTimeout: lease, HistoryRetention: 2 * time.Second, ReconcileBatch: 1,
			Topics: topics{{Events: 2, Pause: time.Second, Delay: 3 * time.Minute, Options: options{Unordered: true}}},
		},
		faults: []string{"refuse-commands process=any point=retention.delivery position=before span=150s"},
	},
	{
		why: "an operator unlocks a batch whose handlers then succeed together",
		workload: scenarios.Workload{Workers: 3, JoinAt: time.Second, Topics: topics{{
			Events: 3, Together: 3, Options: options{Unordered: true}, Do: scenarios.Work{Time: time.Second},
		}}},
		faults: []string{"unlock process=any point=effect.perform position=before"},
	},
	{
		why: "one of two events must be kept longer",
		workload: scenarios.Workload{EventRetention: 75 * time.Second, Topics: topics{{
			Events: 2, Options: options{Unordered: true}, Do: scenarios.Work{FailFirst: 1, Only: 2, RetryAfter: 100 * time.Second},
		}}},
	},
	{
		why: "a leftover attempt is swept beside one that waits, or while a worker claims it",
		workload: scenarios.Workload{Replicas: 2, HistoryRetention: 2 * time.Second, Topics: topics{{
			Events: 2, Delay: 5 * time.Minute, Options: options{Unordered: true}, Do: scenarios.Work{Time: 6 * time.Second},
		}}},
		faults:    []string{"stall process=any point=reconcile.attempts position=before span=4m"},
		schedules: 30,
	},
	{
		why: "a delivery fails under an old policy, after a newer one has given it another attempt",
		workload: scenarios.Workload{Replicas: 2, Upgrade: true, UpgradeAt: 21 * time.Second, Topics: topics{{
			Options: options{MaxRetries: 1, RetryDelay: 20 * time.Second}, Do: scenarios.Work{FailFirst: 9},
		}}},
		faults: []string{"freeze process=worker-1 point=delivery.fail position=before span=5s"},
	},
	{
		why: "of two copies that an interrupted takeover has left, one is still needed",
		workload: scenarios.Workload{ReplaceAt: 20 * time.Second, RollBackFor: 20 * time.Second, Topics: topics{{
			Events: 2, Delay: 30 * time.Second, DelayAll: true, Options: options{Unordered: true},
			Do: scenarios.Work{SnoozeUntil: 2 * time.Minute, Only: 1},
		}}},
	},
	{
		why: "an audit's position under the old policy arrives after an event was missed under the new one",
		workload: scenarios.Workload{
			Replicas: 2, Publishers: 2, Upgrade: true, UpgradeAt: 80 * time.Second, Topics: topics{{Events: 8, Pause: 15 * time.Second}},
		},
		faults: []string{
			"late-command process=any point=discovery.mark position=before occurrence=1 span=1m",
			"visibility-gap process=publisher point=event.publish position=before occurrence=7 span=40s",
			"crash process=publisher point=event.publish position=before occurrence=8 span=1s",
			"drop-notifications process=worker-1 count=15",
			"drop-notifications process=worker-2 count=3",
		},
	},
	{
		why: "only polls find an event, with pages that the event at the cursor would fill",
		workload: scenarios.Workload{
			DiscoveryBatch: 1, Workers: 3, TransactionFor: 7 * time.Second, Topics: topics{{Events: 2, Pause: 30 * time.Second}},
		},
		faults: []string{"drop-notifications process=worker-1 count=2"},
	},
	{
		why: "a topic's first group starts late, when another topic has had a group since an earlier deploy",
		workload: scenarios.Workload{
			DefaultStart: true, Replicas: 2, Partial: true, Upgrade: true, UpgradeAt: 20 * time.Minute, PollInterval: time.Minute,
			RunUntil: 21 * time.Minute, Topics: topics{{Name: "first"}, {Name: "second"}},
		},
	},
	{
		why: "a frozen worker renews its expired lease before the reap arrives",
		workload: scenarios.Workload{Replicas: 2, Topics: topics{{
			Options: options{Unordered: true}, Do: scenarios.Work{Time: time.Minute, Stubborn: true},
		}}},
		faults: []string{
			"freeze process=any point=attempt.heartbeat position=before span=24s",
			"stall process=any point=attempt.reap position=before span=6s",
		},
	},
	{
		why: "an attempt is snoozed just after the clock is set back, while others wait",
		workload: scenarios.Workload{Workers: 1, JoinAt: time.Second, Topics: topics{{
			Events: 4, Together: 4, Options: options{Unordered: true},
			Do: scenarios.Work{Time: 3 * time.Second, SnoozeUntil: 30 * time.Second},
		}}},
		faults: []string{"clock-back process=any point=event.publish position=before span=1m"},
	},
	{
		why: "an operator dismisses the failures of several keys",
		workload: scenarios.Workload{ReviewAt: lease, Dismisses: true, Topics: topics{{
			Events: 4, OrderingKeys: 2, Options: options{OrderByKey: true}, Do: scenarios.Work{FailUntil: lease / 2, Permanent: true},
		}}},
	},
	{
		why:      "a collector cannot read the groups of an event that waits for one that is down",
		workload: scenarios.Workload{PublishAt: 5 * time.Second, EventRetention: 3 * time.Second, StayFor: time.Minute},
		faults: []string{
			"crash process=worker-1 point=reconcile.scan position=after span=40s",
			"lose-request process=publisher point=subscription.groups",
		},
	},
	{
		why: "events that are kept for ever fill the collector's page",
		workload: scenarios.Workload{
			JoinAt: time.Second, EventRetention: engine.KeepForever, Sizes: onePerPage, Topics: topics{{Events: 2}},
		},
	},
	{
		why: "dismissed failures fill the collector's page",
		workload: scenarios.Workload{
			ReviewAt: lease, Dismisses: true, EventRetention: time.Minute, StayFor: time.Minute, Sizes: onePerPage,
			Topics: topics{{Events: 2, Do: scenarios.Work{FailFirst: 1, Permanent: true}}},
		},
	},
	{
		why: "skipped deliveries fill the collector's page",
		workload: scenarios.Workload{
			OperateAt: time.Second, EventRetention: poll, StayFor: time.Minute, Sizes: onePerPage,
			Topics: topics{{Events: 2, Do: scenarios.Work{SnoozeUntil: 40 * time.Second}}},
		},
	},
	{
		why: "events with a TTL wait in two topics, of which a replica has one",
		workload: scenarios.Workload{
			JoinAt: time.Second, ExpiringPublishers: true, Replicas: 2, Partial: true, Sizes: onePerPage,
			Topics: topics{{Name: "first", Events: 2}, {Name: "second", Events: 2}},
		},
		faults: []string{"late-command process=any point=event.keep span=2s"}, schedules: 2,
	},
	{
		why:      "the removal of an event's TTL arrives after that of another replica",
		workload: scenarios.Workload{JoinAt: time.Second, ExpiringPublishers: true, Replicas: 2, StayFor: 10 * time.Second},
		faults:   []string{"late-command process=any point=event.keep span=2s"},
	},
	{
		why: "many events with a TTL wait for longer than it",
		workload: scenarios.Workload{
			ExpiringPublishers: true, EventRetention: 20 * time.Minute, PollInterval: time.Minute, CloseAt: time.Hour,
			Topics: topics{{Events: 8, Together: 8, Do: scenarios.Work{SnoozeUntil: 30 * time.Minute}}},
		},
	},
	{
		why: "only the change stream shows a late event, since its publisher has died and there is no audit",
		workload: scenarios.Workload{
			LockTimeout: lease, HistoryRetention: 2 * time.Second, Publishers: 2, CloseAt: 8 * time.Minute,
			Topics: topics{{Events: 6, Pause: time.Second}},
		},
		faults: []string{
			"visibility-gap process=any point=event.publish position=before span=30s",
			"crash process=any point=event.publish position=unanswered",
		},
	},
	{why: "an operator retries a failure that Pulse has given a TTL", workload: datedFailure},
	{
		why: "the removal of that TTL from the attempts arrives after the retry has succeeded", workload: datedFailure,
		faults: []string{"late-command process=operator point=operator.retry.keep span=30s"},
	},
	{
		why: "a leftover attempt gets its expiry while another delivery waits for its retry",
		workload: scenarios.Workload{Replicas: 2, HistoryRetention: 2 * time.Second, Topics: topics{{
			Events: 2, Options: options{Unordered: true}, Do: scenarios.Work{Time: 6 * time.Second, FailFirst: 1, Only: 2, RetryAfter: 10 * time.Minute},
		}}},
		faults:    []string{"stall process=any point=reconcile.attempts position=before span=4m"},
		schedules: 10,
	},
	{
		why: "workers claim while their process runs one of several suspect attempts",
		workload: scenarios.Workload{LockTimeout: lease, Workers: 4, JoinAt: time.Second, Topics: topics{{
			Events: 4, Together: 4, Options: options{Unordered: true}, Do: scenarios.Work{Time: lease},
		}}},
		faults: []string{
			"crash process=any point=handler.start position=after occurrence=4 span=1s",
			"crash process=any point=handler.start position=after occurrence=8 span=1s",
		},
	},
	{
		why: "a worker claims alone while its process runs a suspect attempt, and a retry is not yet due",
		workload: scenarios.Workload{LockTimeout: lease, Workers: 3, Replicas: 2, Topics: topics{{
			Events: 8, Pause: 4 * time.Second, Options: options{Unordered: true},
			Do: scenarios.Work{Time: 9 * time.Second, FailFirst: 1, RetryAfter: 5 * time.Second},
		}}},
		faults: []string{
			"crash process=any point=handler.start position=after span=1s",
			"crash process=any point=handler.start position=after occurrence=4 span=1s",
		},
	},
	{
		why: "of two new groups, one proposes its start after the other has subscribed",
		workload: scenarios.Workload{
			Groups: 3, DefaultStart: true, LaterGroupsAt: 16 * time.Minute, PollInterval: time.Minute, PublishAt: 958 * time.Second,
			CloseAt: 20 * time.Minute, Topics: topics{{Events: 12, Pause: time.Second}},
		},
		faults: []string{
			"stall process=audit-worker-1 point=subscription.start position=before span=6s",
			"stall process=shipping-worker-1 point=subscription.start position=before span=1s",
		},
	},
	{
		why: "a replica checks the changes of its own topic, while another topic's replica is down",
		workload: scenarios.Workload{Replicas: 2, Partial: true, ReconcileBatch: 1, Topics: topics{
			{Name: "a", Events: 64, Together: 8, Pause: 2 * time.Second, Delay: 5 * time.Minute, DelayAll: true, Options: options{Unordered: true}},
			{Name: "b", Events: 48, Together: 8, Pause: 2 * time.Second, Delay: 5 * time.Minute, DelayAll: true, Options: options{Unordered: true}},
		}},
		faults: []string{"crash process=any point=delivery.create position=after occurrence=6 span=20s"},
	},
	{
		why:      "a skipped head is retried before the command that dequeues it arrives",
		workload: scenarios.Workload{CloseAt: 2 * time.Minute, Topics: topics{{Events: 2, Together: 2, OrderingKeys: 1, Options: options{OrderByKey: true}}}},
		faults: []string{
			"skip-event process=worker-1 point=attempt.create position=before span=4s",
			"late-command process=worker-1 point=key.dequeue position=before span=15s",
		},
	},
	{
		why: "a group is taken over while one of its replicas polls seldom",
		workload: scenarios.Workload{Replicas: 2, SecondPoll: 30 * time.Second, ReplaceAt: 5 * time.Second, Topics: topics{
			{Name: "a", Events: 6, Pause: time.Second, Options: options{Unordered: true}},
			{Name: "b", Events: 6, Pause: time.Second, Options: options{Unordered: true}},
		}},
	},
	{
		why: "such a replica is notified of new events before it has seen the pause",
		workload: scenarios.Workload{
			Replicas: 2, SecondPoll: time.Minute, ReplaceAt: time.Second, Topics: topics{{Events: 8, Pause: 4 * time.Second}},
		},
	},
	{
		why: "a batch becomes visible after the cursor has passed it, and its reply is lost, so it is sent again",
		workload: scenarios.Workload{
			Publishers: 2, PublishAt: time.Second, HistoryRetention: 2 * time.Second, ClientTimeout: scenarios.NoDeadlines,
			Topics: topics{{Events: 2, Together: 2}},
		},
		faults: []string{
			"drop-notifications process=any count=all",
			"visibility-gap process=publisher point=event.publish position=before span=29s",
			"lose-reply process=publisher point=event.publish position=unanswered",
		},
	},
	{
		why: "a page of a backlog has the first stamp of an event, and a later page has its new one",
		workload: scenarios.Workload{
			Publishers: 2, DiscoveryBatch: 2, JoinAt: 30 * time.Second, ClientTimeout: scenarios.NoDeadlines,
			Topics: topics{{Events: 6, Pause: time.Second}},
		},
		faults: []string{"visibility-gap process=publisher point=event.publish position=before occurrence=2 span=8s"},
	},
	{
		why: "a group without a replica is taken over, while an operator's retry lacks its attempt",
		workload: scenarios.Workload{
			ReviewAt: 10 * time.Second, ReplaceAt: 15 * time.Second, Topics: topics{{Do: scenarios.Work{FailFirst: 1, Permanent: true}}},
		},
		faults: []string{
			"crash process=worker-1 point=delivery.fail position=after span=2m",
			"crash process=operator point=operator.retry.attempt position=before span=2m",
		},
	},
	{why: "many failures with a TTL wait for longer than it", workload: failuresWithTTL(20, 40*time.Minute, false)},
	{
		why: "the removal of a failure's TTL arrives after its retry", workload: failuresWithTTL(1, 70*time.Second, false),
		faults: []string{"late-command process=any point=retention.delivery span=1m"},
	},
	{
		why: "the removal of a failure's TTL arrives after its dismissal", workload: failuresWithTTL(1, 70*time.Second, true),
		faults: []string{"late-command process=any point=retention.delivery span=1m"},
	},
}

// datedFailure has two failed attempts with a TTL, which an operator retries.
var datedFailure = scenarios.Workload{
	ExpiringReplica: true, PublishAt: 2 * poll, ReviewAt: 20 * time.Second, StayFor: time.Minute,
	Topics: topics{{Options: options{MaxRetries: 1}, Do: scenarios.Work{FailUntil: 10 * time.Second}}},
}

var onePerPage = map[string]int{string(sizes.CollectPage): 1}

// failuresWithTTL has events fail in a replica with ExpireUnfinished, which one without it
// replaces.
func failuresWithTTL(events int, reviewAt time.Duration, dismisses bool) scenarios.Workload {
	return scenarios.Workload{
		Replicas: 2, Standby: 1, Deploy: true, RollAt: 2 * time.Minute, ExpiringReplica: true, ReviewAt: reviewAt, Dismisses: dismisses,
		HistoryRetention: 20 * time.Minute, PollInterval: 20 * time.Second, RunUntil: reviewAt + 5*time.Minute, CloseAt: time.Hour,
		Topics: topics{{Events: events, Together: events, Do: scenarios.Work{FailUntil: time.Minute, Permanent: true}}},
	}
}

// Decisive returns the runs that were written for single conditions. They belong to no round.
func Decisive() (cases []explore.Case) {
	for _, d := range decisiveRuns {
		plan := d.plan()
		cases = append(cases, explore.Case{Workload: d.workload, Plan: plan, Seed: 1})
		plan.Schedule = faults.Seeded
		for seed := range uint64(d.schedules) {
			cases = append(cases, explore.Case{Workload: d.workload, Plan: plan, Seed: seed + 1})
		}
	}
	return cases
}

func (d decisiveRun) plan() (plan faults.Plan) {
	for _, line := range slices.Concat(d.faults, d.withMutant) {
		fault, err := faults.ParseFault(strings.Fields(line))
		if err != nil {
			panic(fmt.Errorf("the run in which %s: %w", d.why, err)) // it is part of the program
		}
		plan.Faults = append(plan.Faults, fault)
	}
	return plan
}
