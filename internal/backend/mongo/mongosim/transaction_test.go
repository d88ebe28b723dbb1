package mongosim

import (
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Source of the rules: manual, "Transactions" and "Production Considerations".

func begin(t testing.TB, s *Server, session string, number int64) *Transaction {
	t.Helper()
	started, err := s.Begin(noon, session, number)
	if err != nil {
		t.Fatal(err)
	}
	return started
}

func within(s *Server, t *Transaction, command store.Command) (Outcome, error) {
	command.Collection = "c"
	caller := Caller{Now: noon, Transaction: t}
	if t != nil {
		caller.Statement = &Statement{Session: t.session, Number: t.number, InTransaction: true}
	}
	return s.Execute(caller, "db", &Request{Command: command})
}

func must(t testing.TB, s *Server, txn *Transaction, command store.Command) Outcome {
	t.Helper()
	outcome, err := within(s, txn, command)
	if err != nil {
		t.Fatal(err)
	}
	return outcome
}

func set(id, value any) store.Command {
	return store.Command{Kind: store.Update, Filter: doc("_id", id), Update: doc("$set", doc("x", value)), Upsert: true}
}

func findAll() store.Command { return store.Command{Kind: store.Find, Sort: doc("_id", 1)} }

func commit(t testing.TB, s *Server, txn *Transaction) {
	t.Helper()
	if err := s.Commit(noon, txn); err != nil {
		t.Fatal(err)
	}
}

func TestATransactionSeesItsSnapshotAndItsOwnWrites(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "x", 1), doc("_id", 2, "x", 1))
	txn := begin(t, s, "a", 1)
	insert(t, s, doc("_id", 3, "x", 1)) // committed after it began
	run(t, s, store.Command{Kind: store.Delete, Collection: "c", Filter: doc("_id", 2)})
	must(t, s, txn, set(1, 2))
	must(t, s, txn, set(9, 2))
	same(t, must(t, s, txn, findAll()).Documents, []bson.D{doc("_id", 1, "x", 2), doc("_id", 2, "x", 1), doc("_id", 9, "x", 2)})
	same(t, must(t, s, nil, findAll()).Documents, []bson.D{doc("_id", 1, "x", 1), doc("_id", 3, "x", 1)})
	commit(t, s, txn)
	same(t, must(t, s, nil, findAll()).Documents, []bson.D{doc("_id", 1, "x", 2), doc("_id", 3, "x", 1), doc("_id", 9, "x", 2)})
}

func TestTransactionWritesBecomeVisibleAtomically(t *testing.T) {
	s := New(Options{})
	st := watch(t, s, store.Watch{})
	txn := begin(t, s, "a", 1)
	must(t, s, txn, set(1, 1))
	must(t, s, txn, set(2, 1))
	expectNoChange(t, st)
	commit(t, s, txn)
	entries := s.OplogSince(s.OplogLen() - 2)
	if !entries[0].Time.Equal(entries[1].Time) {
		t.Errorf("written at %v and %v", entries[0].Time, entries[1].Time)
	}
	first := next(t, st)
	same(t, first.Key, doc("_id", 1))
	// between two events of one time
	same(t, next(t, watch(t, s, store.Watch{ResumeAfter: first.Token})).Key, doc("_id", 2))
}

func TestAnAbortedTransactionLeavesNoTrace(t *testing.T) {
	s := New(Options{})
	txn := begin(t, s, "a", 1)
	must(t, s, txn, set(1, 1))
	if err := s.Abort(noon, txn); err != nil {
		t.Fatal(err)
	}
	if len(s.Documents("db", "c")) != 0 || s.OplogLen() != 0 {
		t.Error("the aborted transaction left data behind")
	}
	if err := s.Commit(noon, txn); code(err) != mongoerr.NoSuchTransaction {
		t.Errorf("committed afterwards: %v", err)
	}
	if _, err := within(s, txn, findAll()); code(err) != mongoerr.NoSuchTransaction {
		t.Errorf("used afterwards: %v", err)
	}
}

func TestFirstWriterWinsAWriteConflict(t *testing.T) {
	for name, committed := range map[string]bool{"while the first is open": false, "after the first has committed": true} {
		s := New(Options{})
		insert(t, s, doc("_id", 1, "x", 0))
		one, two := begin(t, s, "a", 1), begin(t, s, "b", 1)
		must(t, s, one, set(1, 1))
		if committed {
			commit(t, s, one)
		}
		_, err := within(s, two, set(1, 2))
		var serverErr *store.Error
		if code(err) != mongoerr.WriteConflict || !errors.As(err, &serverErr) || !serverErr.HasLabel(store.LabelTransientTransaction) {
			t.Errorf("%s: %v", name, err)
		}
		if err := s.Commit(noon, two); code(err) != mongoerr.NoSuchTransaction {
			t.Errorf("%s: the loser can commit: %v", name, err)
		}
	}
}

func TestUniqueKeysOfOpenTransactionsConflict(t *testing.T) {
	s := New(Options{})
	run(t, s, createIndexes(store.Index{Name: "x", Keys: doc("x", 1), Unique: true}))
	one, two := begin(t, s, "a", 1), begin(t, s, "b", 1)
	must(t, s, one, set(1, 7))
	if _, err := within(s, two, set(2, 7)); code(err) != mongoerr.WriteConflict {
		t.Errorf("a key that another transaction holds: %v", err)
	}
	three := begin(t, s, "c", 1)
	commit(t, s, one)
	if _, err := within(s, three, set(3, 7)); code(err) != mongoerr.WriteConflict {
		t.Errorf("a key that was committed after the snapshot: %v", err)
	}
	if _, err := within(s, begin(t, s, "d", 1), set(4, 7)); code(err) != mongoerr.DuplicateKey {
		t.Errorf("a key in the snapshot: %v", err)
	}
}

func TestWriteBlockedByATransactionHasNoEffect(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "x", 0), doc("_id", 2, "x", 0))
	txn := begin(t, s, "a", 1)
	must(t, s, txn, set(2, 1))
	before := s.OplogLen()
	all := store.Command{Kind: store.Update, Multi: true, Update: doc("$inc", doc("x", 10))}
	if _, err := within(s, nil, all); !errors.Is(err, ErrBlocked) {
		t.Fatalf("got %v", err)
	}
	if s.OplogLen() != before {
		t.Error("half of the write was done")
	}
	commit(t, s, txn)
	must(t, s, nil, all)
	same(t, must(t, s, nil, findAll()).Documents, []bson.D{doc("_id", 1, "x", 10), doc("_id", 2, "x", 11)})
}

func TestAnAbandonedTransactionConflictsOnlyWithinItsLifetime(t *testing.T) {
	for age, conflicts := range map[time.Duration]bool{TransactionLifetime - time.Millisecond: true, TransactionLifetime: false} {
		s := New(Options{})
		insert(t, s, doc("_id", 1))
		must(t, s, begin(t, s, "a", 1), set(1, 1))
		next, err := s.Begin(noon.Add(age), "b", 1)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := within(s, next, set(1, 2)); (err != nil) != conflicts {
			t.Errorf("after %v: got %v, want a conflict: %v", age, err, conflicts)
		}
	}
}

func TestTransactionAbortsOnTimeoutErrorOrSessionReuse(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1))
	late := begin(t, s, "a", 1)
	if found, err := s.Continue(noon.Add(TransactionLifetime), "a", 1); err != nil || !found.ended() {
		t.Errorf("the transaction outlived its lifetime: %v", err)
	}
	failed := begin(t, s, "b", 1)
	if _, err := within(s, failed, store.Command{
		Kind: store.Insert, Documents: []bson.D{doc("_id", 1)},
	}); code(err) != mongoerr.DuplicateKey {
		t.Fatal(err)
	}
	left := begin(t, s, "c", 1)
	begin(t, s, "c", 2)
	for name, txn := range map[string]*Transaction{"time": late, "error": failed, "session": left} {
		if err := s.Commit(noon, txn); code(err) != mongoerr.NoSuchTransaction {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := s.Begin(noon, "c", 1); code(err) != mongoerr.TransactionTooOld {
		t.Errorf("an old number: %v", err)
	}
	if _, err := New(Options{Standalone: true}).Begin(noon, "a", 1); code(err) != mongoerr.IllegalOperation {
		t.Errorf("on a standalone: %v", err)
	}
}

func TestCommitIsIdempotent(t *testing.T) {
	s := New(Options{})
	txn := begin(t, s, "a", 1)
	must(t, s, txn, set(1, 1))
	commit(t, s, txn)
	length := s.OplogLen()
	again, err := s.Continue(noon, "a", 1)
	if err != nil {
		t.Fatal(err)
	}
	commit(t, s, again)
	if s.OplogLen() != length {
		t.Error("committed twice")
	}
	if err := s.Abort(noon, again); code(err) != mongoerr.TransactionCommitted {
		t.Errorf("aborted afterwards: %v", err)
	}
}

func TestACollectionAndItsIndexesCanBeMadeInATransaction(t *testing.T) {
	s := New(Options{})
	txn := begin(t, s, "a", 1)
	must(t, s, txn, createIndexes(store.Index{Name: "x", Keys: doc("x", 1), Unique: true}))
	must(t, s, txn, set(1, 1))
	if _, exists := s.IndexCount(Caller{Now: noon, SecondaryOK: true}, "db", "c"); exists {
		t.Error("others see it before it is committed")
	}
	commit(t, s, txn)
	fail(t, s, mongoerr.DuplicateKey, store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{doc("_id", 2, "x", 1)}})
}

func TestATransactionBuildsIndexesOnlyOnAnEmptyCollectionOfItsOwn(t *testing.T) {
	x, y := store.Index{Name: "x", Keys: doc("x", 1)}, store.Index{Name: "y", Keys: doc("y", 1)}
	for name, c := range map[string]struct {
		prepare, inside []store.Command
		index           store.Index
		code            int32
	}{
		"no collection":            {index: x},
		"its own":                  {inside: []store.Command{{Kind: store.CreateCollection}}, index: x},
		"its own, with a document": {inside: []store.Command{set(1, 1)}, index: x, code: codeNotInTransaction},
		"its own, emptied again":   {inside: []store.Command{set(1, 1), {Kind: store.Delete, Filter: doc("_id", 1)}}, index: x},
		"with a document":          {prepare: []store.Command{set(1, 1)}, index: x, code: codeNotInTransaction},
		"empty, but older":         {prepare: []store.Command{{Kind: store.CreateCollection}}, index: x, code: codeNotInTransaction},
		"an index that exists":     {prepare: []store.Command{set(1, 1), createIndexes(x)}, index: x},
		"another than exists":      {prepare: []store.Command{set(1, 1), createIndexes(x)}, index: y, code: codeNotInTransaction},
		"a bad definition": {
			prepare: []store.Command{set(1, 1)}, index: store.Index{Name: "z", Keys: doc()},
			code: mongoerr.CannotCreateIndex,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(Options{})
			for _, command := range c.prepare {
				must(t, s, nil, command)
			}
			txn := begin(t, s, "a", 1)
			for _, command := range c.inside {
				must(t, s, txn, command)
			}
			_, err := within(s, txn, createIndexes(c.index))
			if c.code != 0 && !store.HasCode(err, c.code) || c.code == 0 && err != nil {
				t.Errorf("got %v; want code %d", err, c.code)
			}
		})
	}
}

func TestASnapshotReadSeesThePast(t *testing.T) {
	s := New(Options{})
	insert(t, s, doc("_id", 1, "x", 1))
	then := s.LastWrite()
	run(t, s, store.Command{Kind: store.Update, Collection: "c", Filter: doc(), Update: doc("$set", doc("x", 2))})
	insert(t, s, doc("_id", 2))
	find := findAll()
	find.Collection = "c"
	past, err := s.Execute(Caller{Now: noon, At: &ReadAt{Time: then}}, "db", &Request{Command: find})
	if err != nil {
		t.Fatal(err)
	}
	same(t, past.Documents, []bson.D{doc("_id", 1, "x", 1)})
	s.ForgetHistory(s.OplogLen())
	if _, err := s.Execute(Caller{
		Now: noon, At: &ReadAt{Time: then},
	}, "db", &Request{Command: find}); code(err) != mongoerr.SnapshotTooOld {
		t.Errorf("beyond the history: %v", err)
	}
}

// Source: the drivers' specification "Retryable Writes".
func TestRetriedStatementIsRecognised(t *testing.T) {
	s := New(Options{})
	statement := &Statement{Session: "a", Number: 1}
	increment := &Request{Command: store.Command{
		Kind: store.FindAndModify, Collection: "c", Filter: doc("_id", 1), Update: doc("$inc", doc("n", 1)),
		Upsert: true, Projection: doc("n", 1),
	}}
	first, err := s.Execute(Caller{Now: noon, Statement: statement}, "db", increment)
	if err != nil {
		t.Fatal(err)
	}
	done, err := s.Executed(statement)
	if err != nil || done == nil {
		t.Fatalf("not recognised: %v", err)
	}
	again, err := s.Repeat(done, increment)
	if err != nil {
		t.Fatal(err)
	}
	same(t, again.Document, first.Document)
	same(t, again.Created, first.Created)
	for _, other := range []*Statement{{Session: "a", Number: 1, Place: 1}, {Session: "b", Number: 1}, {Session: "a", Number: 2}} {
		if done, err := s.Executed(other); err != nil || done != nil {
			t.Errorf("%+v is treated as a retry: %v", other, err)
		}
	}
	if _, err := s.Executed(statement); code(err) != mongoerr.TransactionTooOld {
		t.Errorf("a stale txnNumber: %v", err)
	}
	if _, err := New(Options{Standalone: true}).Executed(statement); code(err) != mongoerr.IllegalOperation {
		t.Errorf("on a standalone: %v", err)
	}
}

func TestCommitConflictsWithConcurrentCollectionCreation(t *testing.T) {
	others := func(s *Server) {
		run(t, s, createIndexes(store.Index{Name: "x", Keys: doc("x", 1), Unique: true}))
		insert(t, s, doc("_id", 2, "x", 7))
	}
	for name, first := range map[string]bool{"before its write": true, "after its write": false} {
		s := New(Options{})
		txn := begin(t, s, "a", 1)
		if first {
			others(s)
			must(t, s, txn, set(1, 7))
		} else {
			must(t, s, txn, set(1, 8))
			others(s)
		}
		var serverErr *store.Error
		if err := s.Commit(noon, txn); !errors.As(err, &serverErr) || serverErr.Code != mongoerr.WriteConflict ||
			!serverErr.HasLabel(store.LabelTransientTransaction) {
			t.Errorf("%s: %v", name, err)
		}
		same(t, s.Documents("db", "c"), []bson.D{doc("_id", 2, "x", 7)})
	}
}

// Source: manual, "Production Considerations", "In-progress Transactions and DDL Operations".
func TestDDLWaitsForOpenTransactions(t *testing.T) {
	for name, change := range map[string]func(s *Server) error{
		"an index": func(s *Server) error {
			_, err := within(s, nil, createIndexes(store.Index{Name: "x", Keys: doc("x", 1), Unique: true}))
			return err
		},
		"a rename onto it": func(s *Server) error { return s.Rename(Caller{Now: noon}, "db", "other", "db", "c", true) },
		"$out": func(s *Server) error {
			_, err := s.Aggregate(Caller{Now: noon}, "db", Aggregation{Collection: "other", Pipeline: stages(doc("$out", "c"))})
			return err
		},
	} {
		s := New(Options{})
		insert(t, s, doc("_id", 1, "x", 1), doc("_id", 2, "x", 2))
		run(t, s, store.Command{Kind: store.Insert, Collection: "other", Documents: []bson.D{doc("_id", 3)}})
		txn := begin(t, s, "a", 1)
		must(t, s, txn, set(1, 2))
		before := s.OplogLen()
		if err := change(s); !errors.Is(err, ErrBlocked) || s.OplogLen() != before {
			t.Errorf("%s: %v", name, err)
		}
		commit(t, s, txn)
		same(t, must(t, s, nil, findAll()).Documents, []bson.D{doc("_id", 1, "x", 2), doc("_id", 2, "x", 2)})
	}
}

// A driver's session IDs are random, and errors are part of the journal.
func TestAStaleTransactionNumberGetsTheSameErrorInEverySession(t *testing.T) {
	s := New(Options{})
	var texts []string
	for _, session := range []string{"a", "b"} {
		_, _ = s.Executed(&Statement{Session: session, Number: 2})
		_, ofWrite := s.Executed(&Statement{Session: session, Number: 1})
		_, ofTransaction := s.Begin(noon, session, 1)
		texts = append(texts, ofWrite.Error()+ofTransaction.Error())
	}
	if texts[0] != texts[1] {
		t.Errorf("got %q and %q, want the same text", texts[0], texts[1])
	}
}
