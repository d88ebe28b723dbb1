package player

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Primary controls the process of whichever member is primary. Each method returns when the
// replica set has recovered. They are never called concurrently.
type Primary interface {
	// Kill kills the primary, and restarts it after the span.
	Kill(ctx context.Context, span time.Duration) error
	// Pause suspends the primary for the span.
	Pause(ctx context.Context, span time.Duration) error
}

// Faults of random runs that have Options.Primary.
const (
	killPrimary  faults.Kind = "kill-primary"
	pausePrimary faults.Kind = "pause-primary"
)

func hitsPrimary(kind faults.Kind) bool {
	return kind == faults.Failover || kind == killPrimary || kind == pausePrimary
}

// failOver takes the primary down in the background. The invariants see a failover, whatever the
// cause, that lasts until the replica set has recovered.
func (l *incarnation) failOver(recorded *journal.Fault) {
	r, fault := l.run, recorded.Fault
	inject := r.database.stepDown
	switch fault.Kind {
	case killPrimary:
		inject = r.options.Primary.Kill
	case pausePrimary:
		inject = r.options.Primary.Pause
	}
	if fault.Kind != faults.Failover {
		recorded = &journal.Fault{Fault: fault}
		recorded.Kind = faults.Failover
		r.record.emit(journal.FaultStruck, l.index, recorded)
	}
	began := time.Now()
	r.activeFaults.Add(1)
	r.failovers.Add(1)
	r.tasks.Go(func() {
		defer r.activeFaults.Add(-1)
		defer r.failovers.Add(-1)
		r.outage.Lock()
		defer r.outage.Unlock()
		if err := inject(r.context, fault.Span); err != nil {
			r.fail(inconclusive(fmt.Errorf("inject %s: %w", fault.Kind, err)))
		}
		r.record.mu.Lock()
		defer r.record.mu.Unlock()
		recorded.Span = max(fault.Span, time.Since(began).Round(time.Millisecond))
	})
}

// maxFailover is longer than a local replica set waits for a member, since its error says more.
const maxFailover = 3 * time.Minute

// awaitFailovers waits until the replica set has recovered. A member that is slow to rejoin must
// not use up the workers' time to recover, nor count as their failure.
func (r *run) awaitFailovers() error {
	recovered, err := r.wait(maxFailover, func() bool { return r.failovers.Load() == 0 })
	if err == nil && !recovered {
		err = inconclusive(fmt.Errorf("the replica set has not recovered from a failover after %v", maxFailover))
	}
	return err
}

// stepDown forces an election, and waits for its winner. That may be the same member again.
func (d *database) stepDown(ctx context.Context, span time.Duration) error {
	// Without a catch-up period: on a set of one, it would use up the whole step-down.
	err := d.admin(ctx, bson.D{
		{Key: "replSetStepDown", Value: int(max(1, span.Round(time.Second)/time.Second))},
		{Key: "secondaryCatchUpPeriodSecs", Value: 0},
		{Key: "force", Value: true},
	}).Err()
	// A primary may hang up as it steps down, or may have just lost an election anyway.
	if err != nil && !mongo.IsNetworkError(err) && !hasCode(err, notPrimaryCodes...) {
		return err
	}
	return d.awaitPrimary(ctx)
}

// awaitPrimary polls, since a direct connection also gets answers from a secondary.
func (d *database) awaitPrimary(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	for ; ctx.Err() == nil; sleep(ctx, 10*pollInterval) {
		if hello, err := d.hello(ctx); err == nil && isWritable(hello) {
			return nil
		}
	}
	return fmt.Errorf("no primary was elected: %w", ctx.Err())
}

// whyNoStepDown is empty if the run may make the primary step down. That interrupts every client of
// the server, so one with other data needs the user's word.
func (r *run) whyNoStepDown() string {
	if why := r.database.whyCannotStepDown(r.context); why != "" || r.options.StepDown {
		return why
	}
	if why := r.database.whyShared(r.context); why != "" {
		return why + ", and a step-down would interrupt its users; --step-down allows it"
	}
	return ""
}

// whyCannotStepDown is empty unless a step-down is known to be impossible.
func (d *database) whyCannotStepDown(ctx context.Context) string {
	if d.isRouter() {
		return "mongos cannot make a primary step down"
	}
	var status struct {
		Auth struct {
			Privileges []struct{ Actions []string } `bson:"authenticatedUserPrivileges"`
		} `bson:"authInfo"`
	}
	command := bson.D{{Key: "connectionStatus", Value: 1}, {Key: "showPrivileges", Value: true}}
	if d.uri.Username == "" || d.admin(ctx, command).Decode(&status) != nil {
		return ""
	}
	for _, p := range status.Auth.Privileges {
		if slices.Contains(p.Actions, "replSetStateChange") || slices.Contains(p.Actions, "anyAction") {
			return ""
		}
	}
	return "the user may not make the primary step down (it needs the role clusterManager)"
}
