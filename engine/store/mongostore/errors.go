package mongostore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	//lint:ignore SA1019 Only this package tells whether a session has had a network error.
	driversession "go.mongodb.org/mongo-driver/v2/x/mongo/driver/session"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// translate converts a driver error to those of package store.
//
// A server error becomes a *store.Error. Everything else (a lost connection, a timeout, failed
// server selection) wraps store.ErrUnknownOutcome. So do server errors that do not say whether a
// write was applied:
//
//   - A write concern error: the primary applied the write, but a majority did not confirm it, so a
//     failover may still roll it back.
//   - An interruption (interruptionCodes, or the label RetryableWriteError): the driver has retried
//     by then, and the error may be that of the retry.
//   - A refusal under overload, which the driver retries too.
//
// The label NoWritesPerformed changes nothing, since it speaks for one try. The driver returns the
// latest error if it cannot begin the next try, and forgets a lost reply between two such errors.
func translate(err error) error {
	if err == nil {
		return nil
	}
	var argument mongo.InvalidArgumentError
	var marshal mongo.MarshalError
	if errors.As(err, &argument) || errors.As(err, &marshal) {
		return fmt.Errorf("mongostore: the command cannot be sent: %w", err)
	}
	serverErr, unconfirmed := serverErrorIn(err)
	switch {
	case serverErr == nil && errors.Is(err, store.ErrUnknownOutcome): // from a custom dialer
		return err
	case serverErr == nil:
		return fmt.Errorf("%w: %w", store.ErrUnknownOutcome, err)
	case unconfirmed || hasUnknownOutcome(serverErr):
		return fmt.Errorf("%w: %w", store.ErrUnknownOutcome, serverErr)
	default:
		return serverErr
	}
}

// serverErrorIn extracts the server's error, or returns nil. It also reports whether the write
// concern failed.
func serverErrorIn(err error) (serverErr *store.Error, unconfirmed bool) {
	var bulk mongo.BulkWriteException
	if errors.As(err, &bulk) {
		failures := make([]mongo.WriteError, len(bulk.WriteErrors))
		for i, e := range bulk.WriteErrors {
			failures[i] = e.WriteError
		}
		return fromWrites(failures, bulk.WriteConcernError, bulk.Labels, err), bulk.WriteConcernError != nil
	}
	var write mongo.WriteException
	if errors.As(err, &write) {
		return fromWrites(write.WriteErrors, write.WriteConcernError, write.Labels, err), write.WriteConcernError != nil
	}
	var command mongo.CommandError
	if errors.As(err, &command) && command.Code != 0 { // network errors have no code
		return &store.Error{
			Code: command.Code, CodeName: codeName(command.Code, command.Name), Message: command.Message,
			KeyPattern: embedded(command.Raw, "keyPattern"), KeyValue: embedded(command.Raw, "keyValue"),
			Labels: command.Labels, Cause: err,
		}, false
	}
	return nil, false
}

// fromWrites joins the errors of single documents, in index order. A write concern error comes
// last, so that store.IsDuplicateKey is false for an unconfirmed write.
func fromWrites(failures []mongo.WriteError, concern *mongo.WriteConcernError, labels []string, cause error) *store.Error {
	failures = slices.Clone(failures)
	slices.SortFunc(failures, func(a, b mongo.WriteError) int { return cmp.Compare(a.Index, b.Index) })
	var all []*store.Error
	for _, e := range failures {
		code := int32(e.Code)
		all = append(all, &store.Error{
			Code: code, CodeName: codeName(code, ""), Message: e.Message, Index: e.Index,
			KeyPattern: embedded(e.Raw, "keyPattern"), KeyValue: embedded(e.Raw, "keyValue"),
			Labels: labels, Cause: e,
		})
	}
	if concern != nil {
		code := int32(concern.Code)
		all = append(all, &store.Error{
			Code: code, CodeName: codeName(code, concern.Name), Message: concern.Message,
			Labels: labels, Cause: concern,
		})
	}
	if len(all) == 0 {
		return nil
	}
	joined := store.Join(all)
	joined.Cause = cause
	return joined
}

// interruptionCodes mean that the server stopped or stepped down at an unknown point of the
// command. Sources: the retryable and state-change codes of MongoDB's "Retryable Writes" and
// "Server Discovery And Monitoring" specifications, and the time limits of
// src/mongo/base/error_codes.yml.
var interruptionCodes = []int32{
	6,     // HostUnreachable
	7,     // HostNotFound
	50,    // MaxTimeMSExpired
	64,    // WriteConcernTimeout
	89,    // NetworkTimeout
	91,    // ShutdownInProgress
	189,   // PrimarySteppedDown
	262,   // ExceededTimeLimit
	9001,  // SocketException
	10107, // NotWritablePrimary
	11600, // InterruptedAtShutdown
	11601, // Interrupted
	11602, // InterruptedDueToReplStateChange
	13435, // NotPrimaryNoSecondaryOk
	13436, // NotPrimaryOrSecondary
}

func hasUnknownOutcome(serverErr *store.Error) bool {
	return serverErr.HasLabel(store.LabelRetryableWrite) || serverErr.HasLabel(store.LabelOverloaded) ||
		slices.Contains(interruptionCodes, serverErr.Code)
}

var retryableWrites = []store.Kind{store.Insert, store.Update, store.FindAndModify, store.Delete}

// translateIn is translate for a command that had the session to itself. If the driver has lost the
// reply to a write, a refusal of its retry, as for a missing permission, says nothing of the first
// try. The error of a document does: the server has looked for the first try by then.
func translateIn(session *mongo.Session, kind store.Kind, err error) error {
	translated := translate(err)
	refusal, ok := errors.AsType[mongo.CommandError](err)
	if !ok || refusal.Code == store.CodeDuplicateKey || errors.Is(translated, store.ErrUnknownOutcome) {
		return translated
	}
	if slices.Contains(retryableWrites, kind) && hadNetworkError(session) {
		return fmt.Errorf("%w: %w", store.ErrUnknownOutcome, translated)
	}
	return translated
}

// hadNetworkError reports whether the driver has marked the session as dirty. It assumes so with a
// version of the driver that keeps the mark elsewhere.
func hadNetworkError(session *mongo.Session) bool {
	//lint:ignore SA1019 See the import.
	inner, err := privateField[driversession.Client](session, "clientSession")
	return err != nil || (inner.Server != nil && inner.Server.Dirty)
}

// codeNames names the codes of per-document write errors, for which the server sends no name.
// Source: src/mongo/base/error_codes.yml.
var codeNames = map[int32]string{
	2:     "BadValue",
	9:     "FailedToParse",
	14:    "TypeMismatch",
	20:    "IllegalOperation",
	40:    "ConflictingUpdateOperators",
	52:    "DollarPrefixedFieldName",
	66:    "ImmutableField",
	112:   "WriteConflict",
	121:   "DocumentValidationFailure",
	171:   "CannotIndexParallelArrays",
	10334: "BSONObjectTooLarge",
	11000: "DuplicateKey",
}

func codeName(code int32, sent string) string {
	switch name, known := codeNames[code]; {
	case sent != "":
		return sent
	case known:
		return name
	default:
		return fmt.Sprintf("Location%d", code) // the server's name for unnamed codes
	}
}

// embedded returns a subdocument of a raw reply, or nil if there is none.
func embedded(raw bson.Raw, key string) bson.D {
	value, err := raw.LookupErr(key)
	if err != nil {
		return nil
	}
	inner, ok := value.DocumentOK()
	if !ok {
		return nil
	}
	d, err := decode(inner)
	if err != nil {
		return nil // the error keeps its code and message
	}
	return d
}
