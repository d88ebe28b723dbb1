package sim

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/pgsim"
	"github.com/fencepost-sim/fencepost/internal/enginetest/port"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
)

// PostgresCollection is the journal's collection for PostgreSQL claims, keyed by "event topic".
const PostgresCollection = "postgres." + pgport.Table

// PostgresPoints are the injection points of the guards' PostgreSQL calls. The effect itself, a row
// in the guard's transaction, is at protocol.Effect.
var PostgresPoints = []string{
	"postgres.begin", postgresPoint(pgport.MigrationLock), postgresPoint(pgport.CreateTable), postgresPoint(pgport.Shape),
	postgresPoint(pgport.CreateIndex), postgresPoint(pgport.LockTimeout), postgresPoint(pgport.Claim),
	"postgres.commit", "postgres.rollback", "postgres.commit-migration",
}

// postgresPoint returns the statement's injection point.
func postgresPoint(statement *pgport.Statement) string {
	if statement == pgsim.Effect {
		return protocol.Effect
	}
	return "postgres." + strings.ReplaceAll(statement.Name, " ", "-")
}

// Postgres returns this process's connections to PostgreSQL, wrapped by Config.DecoratePostgres.
// When the process dies they are closed, and open transactions roll back. It panics in a world with
// Config.InBubble.
func (p *Process) Postgres() pgport.DB {
	w := p.world
	w.panicInBubble("Process.Postgres")
	if p.postgres == nil {
		p.postgres = pgsim.NewClient(w.postgres, p.Host(), w.ServerNow)
	}
	var db pgport.DB = &simulatedPostgres{p, p.instance, p.postgres}
	if w.config.DecoratePostgres != nil {
		db = w.config.DecoratePostgres(p.Name(), db)
	}
	return db
}

// disconnect closes the connections of a dead process.
func (p *Process) disconnect() {
	if p.postgres != nil {
		p.postgres.Disconnect()
	}
}

// simulatedPostgres is one incarnation's view of PostgreSQL.
type simulatedPostgres struct {
	process *Process
	inst    *world.Instance
	client  *pgsim.Client
}

var _ pgport.DB = (*simulatedPostgres)(nil)

var postgresPeer = &world.Peer{Lost: pgport.ErrUnknownOutcome, Refused: func(kind string) error {
	// insufficient_privilege
	return &pgport.Error{Code: "42501", Message: "permission denied: " + kind}
}, Conflict: &pgport.Error{Code: "40001", Message: "could not serialize access due to concurrent update"}}

func (d *simulatedPostgres) roundTrip(ctx context.Context, point string, apply func() (affected int64, err error)) error {
	d.inst.Check()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return d.inst.NewCall(postgresPeer, port.Message{
		Point: point, Kind: strings.TrimPrefix(point, "postgres."), Apply: func(func()) (int64, error) { return apply() },
	}).Exchange()
}

// Begin implements pgport.DB.
func (d *simulatedPostgres) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	t := &simulatedTx{db: d, commit: "postgres.commit"}
	err := d.roundTrip(ctx, "postgres.begin", func() (_ int64, err error) {
		t.tx, err = d.client.Open(ctx, isolation)
		return 0, err
	})
	if err != nil {
		t.drop(err)
		return nil, err
	}
	return t, nil
}

// simulatedTx is one transaction.
type simulatedTx struct {
	db      *simulatedPostgres
	tx      *pgsim.Tx
	effects []journal.Event // recorded on commit
	commit  string          // injection point of its COMMIT
}

var _ pgport.Tx = (*simulatedTx)(nil)

// drop closes a connection on which a message was lost.
func (t *simulatedTx) drop(err error) {
	if t.tx != nil && errors.Is(err, pgport.ErrUnknownOutcome) {
		t.tx.Drop()
	}
}

// Exec implements pgport.Tx.
func (t *simulatedTx) Exec(ctx context.Context, statement *pgport.Statement, args ...any) (rows int64, err error) {
	if statement == pgport.MigrationLock {
		t.commit += "-migration"
	}
	err = t.db.roundTrip(ctx, postgresPoint(statement), func() (int64, error) {
		rows, err = t.tx.Exec(ctx, statement, args...)
		return rows, err
	})
	if t.drop(err); err != nil {
		return 0, err
	}
	if statement == pgsim.Effect {
		err = t.performed(ctx, fmt.Sprint(args...))
	}
	return rows, err
}

// performed buffers an effect until the transaction commits.
func (t *simulatedTx) performed(ctx context.Context, key string) error {
	r, err := fromContext(ctx)
	if err != nil {
		return err
	}
	effect := r.effect("row", key)
	effect.Row = true
	t.effects = append(t.effects, journal.Event{Kind: journal.EffectPerformed, Process: r.process.index, Task: r.task, Data: effect})
	return nil
}

// Text implements pgport.Tx.
func (t *simulatedTx) Text(ctx context.Context, statement *pgport.Statement, args ...any) (text string, err error) {
	err = t.db.roundTrip(ctx, postgresPoint(statement), func() (int64, error) {
		text, err = t.tx.Text(ctx, statement, args...)
		return 1, err
	})
	t.drop(err)
	return text, err
}

// Commit implements pgport.Tx.
func (t *simulatedTx) Commit(ctx context.Context) error {
	err := t.db.roundTrip(ctx, t.commit, func() (int64, error) {
		claims := t.tx.Claims()
		err := t.tx.Commit(ctx)
		if err == nil {
			t.committed(claims)
		}
		return int64(len(claims)), err
	})
	t.drop(err)
	return err
}

// committed records the transaction's changes in the journal.
func (t *simulatedTx) committed(claims []pgsim.Claim) {
	w := t.db.process.world
	for _, claim := range claims {
		w.core.Record(journal.Event{Kind: journal.Wrote, Process: t.db.process.index, Task: w.core.Current().ID(), Data: &journal.Write{
			Point: "postgres.commit", Collection: PostgresCollection, Key: claim.Event + " " + claim.Topic,
			Document: bson.D{
				{Key: "event", Value: claim.Event}, {Key: "topic", Value: claim.Topic},
				{Key: "at", Value: bson.NewDateTimeFromTime(claim.At)},
			},
		}})
	}
	for _, effect := range t.effects {
		w.core.Record(effect)
		w.effects = append(w.effects, effect.Data.(*journal.Effect))
	}
}

// failOverPostgres promotes a standby that lacks the last commits.
func (w *World) failOverPostgres(commits int) {
	if commits == faults.All {
		commits = math.MaxInt
	}
	lost := w.postgres.Failover(commits)
	for _, claim := range lost.Claims {
		w.core.Record(journal.Event{
			Kind: journal.Deleted, Data: &journal.Write{
				Collection: PostgresCollection, Key: claim.Event + " " + claim.Topic,
			},
		})
	}
	for _, key := range lost.Effects {
		last := len(w.effects) - 1
		for w.effects[last].Key != key {
			last--
		}
		effect := w.effects[last]
		w.effects = slices.Delete(w.effects, last, last+1)
		w.core.Record(journal.Event{Kind: journal.EffectForgotten, Data: effect})
	}
}

// Rollback implements pgport.Tx. Like a driver it sends nothing if the connection is gone, and a
// pool keeps no connection whose rollback failed.
func (t *simulatedTx) Rollback(ctx context.Context) error {
	t.db.inst.Check()
	if t.tx.Over() {
		return nil
	}
	err := t.db.roundTrip(ctx, "postgres.rollback", func() (int64, error) { return 0, t.tx.Rollback(ctx) })
	t.tx.Drop()
	return err
}
