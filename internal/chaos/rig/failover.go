package rig

import (
	"context"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
)

// Primary controls the process of whichever member is primary. Each method returns when the
// replica set has recovered. They are never called concurrently.
type Primary interface {
	// Kill kills the primary, and restarts it after the span.
	Kill(ctx context.Context, span time.Duration) error
	// Pause suspends the primary for the span.
	Pause(ctx context.Context, span time.Duration) error
}

// The faults that need Options.Primary.
const (
	KillPrimary  faults.Kind = "kill-primary"
	PausePrimary faults.Kind = "pause-primary"
)

// HitsPrimary reports whether FailOver injects a kind of fault.
func HitsPrimary(kind faults.Kind) bool {
	return kind == faults.Failover || kind == KillPrimary || kind == PausePrimary
}

// FailOver takes the primary down in the background. recovered gets the time until the replica set
// was whole again.
func (r *Rig) FailOver(kind faults.Kind, span time.Duration, recovered func(took time.Duration)) {
	inject := r.Database.stepDown
	switch kind {
	case KillPrimary:
		inject = r.options.Primary.Kill
	case PausePrimary:
		inject = r.options.Primary.Pause
	}
	began := time.Now()
	r.failovers.Add(1)
	r.Disturbing(func() {
		defer r.failovers.Add(-1)
		r.outage.Lock()
		defer r.outage.Unlock()
		if err := inject(r.Context, span); err != nil {
			r.Fail(Inconclusive(fmt.Errorf("inject %s: %w", kind, err)))
		}
		recovered(time.Since(began))
	})
}

// IsFailingOver reports whether the replica set has yet to recover from FailOver.
func (r *Rig) IsFailingOver() bool { return r.failovers.Load() > 0 }

// maxFailover is longer than a local replica set waits for a member, since its error says more.
const maxFailover = 3 * time.Minute

// awaitFailovers waits until the replica set has recovered. A member that is slow to rejoin must
// not use up the workers' time to recover, nor count as their failure.
func (r *Rig) awaitFailovers() error {
	recovered, err := r.Wait(maxFailover, func() bool { return r.failovers.Load() == 0 })
	if err == nil && !recovered {
		err = Inconclusive(fmt.Errorf("the replica set has not recovered from a failover after %v", maxFailover))
	}
	return err
}

// stepDown forces an election, and waits for its winner. That may be the same member again.
func (d *Database) stepDown(ctx context.Context, span time.Duration) error {
	// Without a catch-up period: on a set of one, it would use up the whole step-down.
	err := d.admin(ctx, bson.D{
		{Key: "replSetStepDown", Value: int(max(1, span.Round(time.Second)/time.Second))},
		{Key: "secondaryCatchUpPeriodSecs", Value: 0},
		{Key: "force", Value: true},
	}).Err()
	// A primary may hang up as it steps down, or may have just lost an election anyway.
	if err != nil && !mongo.IsNetworkError(err) && !hasCode(err, mongocmd.NotPrimaryCodes...) {
		return err
	}
	return d.awaitPrimary(ctx)
}

// awaitPrimary polls, since a direct connection also gets answers from a secondary.
func (d *Database) awaitPrimary(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, SettleTime)
	defer cancel()
	for ; ctx.Err() == nil; Sleep(ctx, 10*PollInterval) {
		if hello, err := d.hello(ctx); err == nil && isWritable(hello) {
			return nil
		}
	}
	return fmt.Errorf("no primary was elected: %w", ctx.Err())
}

// WhyNoStepDown is empty if the run may make the primary step down. That interrupts every client of
// the server, so one with other data needs the user's word.
func (r *Rig) WhyNoStepDown() string {
	if why := r.Database.whyCannotStepDown(r.Context); why != "" || r.options.StepDown {
		return why
	}
	if why := r.Database.whyShared(r.Context); why != "" {
		return why + ", and a step-down would interrupt its users; --step-down allows it"
	}
	return ""
}

// whyCannotStepDown is empty unless a step-down is known to be impossible.
func (d *Database) whyCannotStepDown(ctx context.Context) string {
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
