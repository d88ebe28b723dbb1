package wire

import (
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// Sessions, retryable writes and transactions. Sources: the driver specifications "Sessions",
// "Retryable Writes" and "Transactions".

// readSession parses lsid, txnNumber, autocommit and startTransaction, and validates their
// combination.
func (r *request) readSession() {
	r.session = r.sessionKey(r.embedded("lsid"))
	r.hasTxnNumber = has(r.document, "txnNumber")
	r.txnNumber = r.number64("txnNumber")
	autocommit, given := find(r.document, "autocommit")
	r.transaction = given
	starts := r.flag("startTransaction")
	ends := r.name == "commitTransaction" || r.name == "abortTransaction"
	switch {
	case r.err != nil:
	case r.hasTxnNumber && r.session == "":
		r.fail(refuse(codeInvalidOptions, "Transaction number requires a session ID to also be specified"))
	case given && !r.hasTxnNumber:
		r.fail(refuse(codeInvalidOptions, "'autocommit' field requires a transaction number to also be specified"))
	case given && autocommit != false:
		r.fail(refuse(codeInvalidOptions, "Specifying autocommit=true is not allowed."))
	case has(r.document, "startTransaction") && !given:
		r.fail(refuse(codeInvalidOptions, "'startTransaction' field requires 'autocommit' field to also be specified"))
	case has(r.document, "startTransaction") && !starts:
		r.fail(refuse(codeInvalidOptions, "Specifying startTransaction=false is not allowed."))
	case ends && !given:
		r.fail(refuse(codeInvalidOptions, "%s must be run within a transaction", r.name))
	case given && !ends && !r.command.transaction:
		r.fail(refuse(codeNotInTransaction, "Cannot run '%s' in a multi-document transaction.", r.name))
	case r.hasTxnNumber && !given && !r.command.retryable:
		r.fail(refuse(codeNotARetryableWrite,
			"txnNumber may only be provided for multi-document transactions and retryable write commands. "+
				"autocommit:false was not provided, and %s is not a retryable write command.", r.name))
	case r.hasTxnNumber && r.txnNumber < 0:
		r.fail(refuse(codeInvalidOptions, "Transaction number cannot be negative"))
	case r.hasTxnNumber && r.model.Standalone():
		r.fail(refuse(codeIllegalOperation, "Transaction numbers are only allowed on a replica set member or mongos"))
	}
}

// sessionKey returns the session id, or "".
func (a *arguments) sessionKey(lsid bson.D) string {
	id, ok := find(lsid, "id")
	if !ok {
		return ""
	}
	uuid, ok := id.(bson.Binary)
	if !ok {
		a.mismatch("lsid.id", id, "binData")
	}
	return string(uuid.Data)
}

// enterTransaction begins or continues the command's transaction.
func (r *request) enterTransaction() (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if has(r.document, "startTransaction") {
		if r.txn, err = r.model.Begin(r.now(), r.session, r.txnNumber); err == nil {
			level, _ := find(r.embedded("readConcern"), "level")
			r.txn.ReadConcern, _ = level.(string)
		}
		return err
	}
	r.txn, err = r.model.Continue(r.now(), r.session, r.txnNumber)
	return err
}

// checkCreateAllowed refuses create and createIndexes in a transaction that does not read "local".
func (r *request) checkCreateAllowed() {
	if t := r.txn; t != nil && t.ReadConcern != "" && t.ReadConcern != "local" {
		r.fail(refuse(codeInvalidOptions,
			"Command %s does not support this transaction's read concern %s", r.name, t.ReadConcern))
	}
}

// parseErrors are found before a server enters the transaction, and so leave it open.
var parseErrors = []int32{
	codeBadValue, codeTypeMismatch, codeInvalidLength,
	codeDuplicateField, codeMissingField, codeUnknownField, codeNegative,
}

// parsesLate reports whether a server parses the command only inside of its transaction.
func (r *request) parsesLate() bool {
	return r.name == "find" && has(r.document, "autocommit") && r.model.Version().Before(mongosim.V80)
}

// abortOn aborts the transaction of a command that failed, and wakes the writes that wait for it.
func (r *request) abortOn(err error, reply bson.D) {
	if r.txn == nil || err == nil && !has(reply, "writeErrors") || errors.Is(err, ErrHangUp) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil && (r.parsesLate() || !slices.Contains(parseErrors, asServerError(err).Code)) {
		_ = r.model.Abort(r.now(), r.txn) // fails if the model has aborted it already
	}
	r.wake()
}

func (r *request) commitTransaction() (bson.D, error) {
	return r.endTransaction(func(t *mongosim.Transaction) error { return r.model.Commit(r.now(), t) })
}

func (r *request) abortTransaction() (bson.D, error) {
	return r.endTransaction(func(t *mongosim.Transaction) error { return r.model.Abort(r.now(), t) })
}

func (r *request) endTransaction(end func(t *mongosim.Transaction) error) (bson.D, error) {
	err := r.locked(func() error {
		t, err := r.model.Continue(r.now(), r.session, r.txnNumber)
		if err != nil {
			return err
		}
		defer r.wake() // writes blocked on its documents
		return end(t)
	})
	return bson.D{}, err
}

func (r *request) endSessions() (bson.D, error) {
	for _, element := range r.array(r.name) {
		lsid, _ := element.(bson.D)
		key := r.sessionKey(lsid)
		r.mu.Lock()
		r.model.EndSession(key)
		r.wake()
		r.mu.Unlock()
	}
	return bson.D{}, r.err
}

// killAllSessions aborts all transactions.
func (r *request) killAllSessions() (bson.D, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range r.nodes {
		n.model.KillTransactions()
	}
	r.wake()
	return bson.D{}, nil
}

// startSession stores nothing: a session exists from its first write, and never expires.
func (r *request) startSession() (bson.D, error) {
	id := bson.NewObjectID()
	uuid := append(append([]byte{}, id[:]...), 0, 0, 0, 0)
	return bson.D{
		{Key: "id", Value: bson.D{{Key: "id", Value: bson.Binary{Subtype: bson.TypeBinaryUUID, Data: uuid}}}},
		{Key: "timeoutMinutes", Value: int32(sessionTimeoutMinutes)},
	}, nil
}

const sessionTimeoutMinutes = 30

func (r *request) noop() (bson.D, error) { return bson.D{}, r.err }
