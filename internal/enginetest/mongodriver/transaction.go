package mongodriver

import (
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim"
)

// transact does what mongo.Session.WithTransaction does, in virtual time. The driver would wait
// for up to two real minutes, in which the fault that it waits for cannot end.
func transact(ctx context.Context, p *sim.Process, session *mongo.Session, run func(context.Context) error) error {
	const timeout, maxWait = 2 * time.Minute, 4 * time.Second
	deadline, wait := p.World().Now()+timeout, 5*time.Millisecond
	retries := func(err error, label string) bool {
		labeled, ok := errors.AsType[mongo.LabeledError](err)
		if !ok || !labeled.HasErrorLabel(label) || p.World().Now() >= deadline {
			return false
		}
		wait = min(2*wait, maxWait)
		return p.Sleep(ctx, wait) == nil
	}
	ending := context.WithoutCancel(ctx)
	for {
		if err := session.StartTransaction(); err != nil {
			return err
		}
		err := run(mongo.NewSessionContext(ctx, session))
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			_ = session.AbortTransaction(ending) // the server ends it by itself otherwise
		} else {
			for err = session.CommitTransaction(ending); retries(err, "UnknownTransactionCommitResult"); {
				err = session.CommitTransaction(ending)
			}
		}
		if !retries(err, store.LabelTransientTransaction) {
			return err
		}
	}
}
