// Package engineidem guards handlers of the delivery engine against redeliveries.
//
//	// charge is skipped for an event that it has already handled
//	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, engineidem.Handler(guard, charge))
//
// If the handler only writes to MongoDB or PostgreSQL, use enginemongo or enginepg, which are
// exactly-once.
//
// # When a group is replaced
//
// After SubscribeOptions.Replaces, the guard also claims each event for every earlier group.
// Claim.Key is the same in every attempt of an event, also across a takeover, a rollback and a
// removal. Until you remove the old group, each event therefore costs one more claim, and two more
// MongoDB commands to record its key. If those keep failing, the event is snoozed at its Timeout.
//
// A router may build another Event for a guarded handler, as long as it passes on its context.
package engineidem
