package wire

import (
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// Codes of src/mongo/base/error_codes.yml.
const (
	codeInternalError         = 1
	codeBadValue              = 2
	codeNoSuchKey             = 4
	codeFailedToParse         = 9
	codeUnauthorized          = 13
	codeTypeMismatch          = 14
	codeInvalidLength         = 16
	codeIllegalOperation      = 20
	codeCursorNotFound        = 43
	codeMaxTimeMSExpired      = 50
	codeCommandNotFound       = 59
	codeWriteConcernFailed    = 64
	codeCannotCreateIndex     = 67
	codeInvalidOptions        = 72
	codeInvalidNamespace      = 73
	codeUnknownWriteConcern   = 79
	codeUnsatisfiable         = 100
	codeQueryPlanKilled       = 175
	codeInvalidIndexOption    = 197
	codeNotImplemented        = 238
	codeTransactionTooOld     = 225
	codeSnapshotTooOld        = 239
	codeSnapshotUnavailable   = 246
	codeNoSuchTransaction     = 251
	codeTransactionCommitted  = 256
	codeNotInTransaction      = 263
	codeFailPointSetFailed    = 266
	codeUnsupportedOpQuery    = 352
	codeTooLarge              = 10334
	codeInterruptedAtShutdown = 11600
	codeInterrupted           = 11601
	codeNegative              = 51024
	codeSearchNotEnabled      = 31082
	codeDuplicateField        = 40413
	codeUnknownField          = 40415
	codeMissingField          = 40414
	codeNotARetryableWrite    = 50768
)

// wireCodeNames names the codes that only the wire layer returns. The model names the others.
var wireCodeNames = map[int32]string{
	codeNoSuchKey: "NoSuchKey", codeQueryPlanKilled: "QueryPlanKilled", codeTooLarge: "BSONObjectTooLarge",
	codeDuplicateField: "IDLDuplicateField", codeMissingField: "IDLFailedToParse",
	codeUnknownField: "IDLUnknownField", codeSearchNotEnabled: "SearchNotEnabled",
}

func refuse(code int32, format string, args ...any) *store.Error {
	refusal := mongosim.Refuse(code, format, args...)
	if name, ok := wireCodeNames[code]; ok {
		refusal.CodeName = name
	}
	return refusal
}

// notImplemented is the error for a MongoDB feature that this server lacks.
func notImplemented(format string, args ...any) *store.Error {
	return refuse(codeNotImplemented, "internal/backend/mongo/wire does not serve "+format, args...)
}

func asServerError(err error) *store.Error {
	serverErr, ok := errors.AsType[*store.Error](err)
	if !ok {
		serverErr = refuse(codeInternalError, "%v", err)
	}
	return serverErr
}

// errorReply is the reply to a command that failed as a whole.
func errorReply(err error) bson.D {
	serverErr := asServerError(err)
	reply := append(bson.D{{Key: "ok", Value: 0.0}}, errorFields(serverErr)...)
	return append(reply, bson.E{Key: "codeName", Value: serverErr.CodeName})
}

// errorFields returns the fields shared by command errors and write errors.
func errorFields(serverErr *store.Error) bson.D {
	fields := bson.D{{Key: "errmsg", Value: serverErr.Message}, {Key: "code", Value: serverErr.Code}}
	if serverErr.KeyPattern != nil {
		fields = append(fields, bson.E{Key: "keyPattern", Value: serverErr.KeyPattern}, bson.E{Key: "keyValue", Value: serverErr.KeyValue})
	}
	if invalid, ok := errors.AsType[*mongosim.ValidationError](serverErr.Cause); ok {
		fields = append(fields, bson.E{Key: "errInfo", Value: invalid.Info})
	}
	return fields
}

// Labels that servers put on errors.
const (
	labelRetryable   = store.LabelRetryableWrite
	labelResumable   = store.LabelResumableChangeStream
	labelTransient   = store.LabelTransientTransaction
	labelUnresumable = "NonResumableChangeStreamError"
)

// Classes of codes. Source: the categories in src/mongo/base/error_codes.yml.
var (
	retriable = []int32{6, 7, 89, 91, 134, 189, 262, 358, 384, 402, 406, 407, 412, 9001, 10107, 11600, 11602, 13435, 13436}
	// transientCodes are errors that retrying the whole transaction may avoid.
	transientCodes = []int32{24, 112, 150, 239, 246, 249, 250, 267, 272, 13388}
	resumable      = []int32{
		6, 7, 63, 89, 91, 133, 134, 150, 189, 234, 262, 9001, 10107, 11600, 11602, 13388, 13435, 13436,
	}
	unresumable = []int32{280, 286}
	// stateChangeCodes mean that the member is shutting down or lacks the role that the client
	// expects.
	stateChangeCodes = []int32{91, 189, 10107, 11600, 11602, 13435, 13436}
)

// labels returns the error labels that MongoDB attaches to the code. Source:
// src/mongo/db/error_labels.cpp.
func (r *request) labels(code int32) (labels []string) {
	ends := r.name == "commitTransaction" || r.name == "abortTransaction"
	if r.transaction && (slices.Contains(transientCodes, code) || code == codeNoSuchTransaction ||
		!ends && slices.Contains(retriable, code)) {
		labels = append(labels, labelTransient)
	}
	if r.isRetryable() && slices.Contains(retriable, code) {
		labels = append(labels, labelRetryable)

	}
	switch {
	case r.stream && slices.Contains(resumable, code):
		labels = append(labels, labelResumable)
	case r.stream && slices.Contains(unresumable, code):
		labels = append(labels, labelUnresumable)
	}
	return labels
}

// isRetryable reports whether the driver may retry the command.
func (r *request) isRetryable() bool {
	return r.hasTxnNumber && (!r.transaction || r.name == "commitTransaction" || r.name == "abortTransaction")
}

// complete turns a result or error into a full reply: ok, write concern error, labels and cluster
// time.
func (r *request) complete(reply bson.D, err error, fired *failPoint) bson.D {
	var labels []string
	if err != nil {
		serverErr := asServerError(err)
		if serverErr.Code == codeNegative && fired == nil && !r.model.Version().Before(mongosim.V80) {
			serverErr = refuse(codeBadValue, "%s", serverErr.Message)
		}
		reply = errorReply(serverErr)
		if fired != nil && fired.name == "failCommand" {
			r.stream = false // failCommand fires before the server parses the command
		}
		for _, label := range slices.Concat(serverErr.Labels, r.labels(serverErr.Code)) {
			if !slices.Contains(labels, label) {
				labels = append(labels, label)
			}
		}
		if slices.Contains(stateChangeCodes, serverErr.Code) && fired == nil {
			reply = append(reply, bson.E{Key: "topologyVersion", Value: r.topologyVersion()})
		}
	} else {
		reply = append(reply, bson.E{Key: "ok", Value: 1.0})
	}
	if concern := r.awaitWriteConcern(reply, fired); concern != nil {
		reply = append(slices.DeleteFunc(slices.Clone(reply), func(e bson.E) bool { return e.Key == "writeConcernError" }),
			bson.E{Key: "writeConcernError", Value: concern})
		if code, ok := find(concern, "code"); ok && err == nil {
			if n, ok := code.(int32); ok && slices.Contains(retriable, n) && r.isRetryable() {
				labels = append(labels, labelRetryable)
			}
		}
	}
	if fired != nil && fired.labels != nil {
		labels = fired.labels
	}
	if len(labels) > 0 {
		list := bson.A{}
		for _, label := range labels {
			list = append(list, label)
		}
		reply = append(reply, bson.E{Key: "errorLabels", Value: list})
	}
	return append(reply, r.clusterTimeFields()...)
}

// clusterTimeFields returns the $clusterTime and operationTime of a replica set member's reply.
// Source: driver specification "Causal Consistency"; manual, "hello".
func (r *request) clusterTimeFields() bson.D {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.model.ClusterTime()
	if r.model.Standalone() || now.IsZero() {
		return nil
	}
	last := r.model.LastWrite()
	switch {
	case r.wrote:
		last = r.opTime
	case r.read.level == "majority":
		last = r.model.OperationTime()
	}
	if last.IsZero() {
		last = now
	}
	return bson.D{
		{Key: "$clusterTime", Value: bson.D{
			{Key: "clusterTime", Value: now},
			// the dummy signature of a server started without authentication
			{Key: "signature", Value: bson.D{
				{Key: "hash", Value: bson.Binary{Data: make([]byte, 20)}}, {Key: "keyId", Value: int64(0)},
			}},
		}},
		{Key: "operationTime", Value: last},
	}
}
