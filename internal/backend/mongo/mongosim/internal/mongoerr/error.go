package mongoerr

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// The MongoDB error codes that the model returns (src/mongo/base/error_codes.yml; manual, "Error
// Codes"). The server shows a code without a name as "LocationNNNNN".
const (
	BadValue                  = 2
	FailedToParse             = 9
	TypeMismatch              = 14
	Overflow                  = 15
	InvalidLength             = 16
	IllegalOperation          = 20
	NamespaceNotFound         = 26
	PathNotViable             = 28
	ConflictingUpdate         = 40
	DollarPrefixedFieldName   = 52
	InvalidIDField            = 53
	NotSingleValueField       = 54
	EmptyFieldName            = 56
	CommandNotFound           = 59
	GraphContainsCycle        = 5
	CappedPositionLost        = 136
	CommandNotSupportedOnView = 166
	OptionNotSupportedOnView  = 167
	ViewDepthLimitExceeded    = 169
	ImmutableField            = 66
	CannotCreateIndex         = 67
	InvalidOptions            = 72
	InvalidNamespace          = 73
	IndexOptionsConflict      = 85
	IndexKeySpecsConflict     = 86
	InvalidPipelineOperator   = 168
	CannotIndexParallelArrays = 171
	InvalidIndexOption        = 197
	NotImplemented            = 238
	InvalidResumeToken        = 260
	HistoryLost               = 286
	DuplicateKey              = 11000
	IndexNotFound             = 27
	NamespaceExists           = 48
	NoMatchingDocument        = 47
	ChangeStreamFatal         = 280
	WriteConflict             = 112
	QueryPlanKilled           = 175
	ValidationFailure         = 121
	ExceededMemoryLimit       = 146
	QueryFeatureNotAllowed    = 224
	TransactionTooOld         = 225
	SnapshotTooOld            = 239
	SnapshotUnavailable       = 246
	NoSuchTransaction         = 251
	TransactionCommitted      = 256
	NotWritablePrimary        = 10107
	NotPrimaryNoSecondaryOk   = 13435
)

// codeNames are the names in MongoDB's error table, including errors that only fail points cause.
var codeNames = map[int32]string{
	1:     "InternalError",
	2:     "BadValue",
	5:     "GraphContainsCycle",
	6:     "HostUnreachable",
	7:     "HostNotFound",
	9:     "FailedToParse",
	13:    "Unauthorized",
	14:    "TypeMismatch",
	15:    "Overflow",
	16:    "InvalidLength",
	20:    "IllegalOperation",
	24:    "LockTimeout",
	26:    "NamespaceNotFound",
	27:    "IndexNotFound",
	28:    "PathNotViable",
	40:    "ConflictingUpdateOperators",
	43:    "CursorNotFound",
	47:    "NoMatchingDocument",
	48:    "NamespaceExists",
	50:    "MaxTimeMSExpired",
	52:    "DollarPrefixedFieldName",
	53:    "InvalidIdField",
	54:    "NotSingleValueField",
	56:    "EmptyFieldName",
	59:    "CommandNotFound",
	64:    "WriteConcernFailed",
	66:    "ImmutableField",
	67:    "CannotCreateIndex",
	72:    "InvalidOptions",
	73:    "InvalidNamespace",
	76:    "NoReplicationEnabled",
	79:    "UnknownReplWriteConcern",
	85:    "IndexOptionsConflict",
	86:    "IndexKeySpecsConflict",
	89:    "NetworkTimeout",
	91:    "ShutdownInProgress",
	100:   "UnsatisfiableWriteConcern",
	112:   "WriteConflict",
	115:   "CommandNotSupported",
	121:   "DocumentValidationFailure",
	133:   "FailedToSatisfyReadPreference",
	134:   "ReadConcernMajorityNotAvailableYet",
	136:   "CappedPositionLost",
	146:   "ExceededMemoryLimit",
	148:   "ReadConcernMajorityNotEnabled",
	150:   "StaleEpoch",
	166:   "CommandNotSupportedOnView",
	167:   "OptionNotSupportedOnView",
	168:   "InvalidPipelineOperator",
	169:   "ViewDepthLimitExceeded",
	171:   "CannotIndexParallelArrays",
	175:   "QueryPlanKilled",
	189:   "PrimarySteppedDown",
	197:   "InvalidIndexSpecificationOption",
	206:   "NoSuchSession",
	224:   "QueryFeatureNotAllowed",
	225:   "TransactionTooOld",
	234:   "RetryChangeStream",
	237:   "CursorKilled",
	238:   "NotImplemented",
	239:   "SnapshotTooOld",
	241:   "ConversionFailure",
	246:   "SnapshotUnavailable",
	249:   "StaleDbVersion",
	251:   "NoSuchTransaction",
	256:   "TransactionCommitted",
	260:   "InvalidResumeToken",
	262:   "ExceededTimeLimit",
	263:   "OperationNotSupportedInTransaction",
	266:   "FailPointSetFailed",
	280:   "ChangeStreamFatalError",
	286:   "ChangeStreamHistoryLost",
	290:   "TransactionExceededLifetimeLimitSeconds",
	322:   "APIVersionError",
	323:   "APIStrictError",
	324:   "APIDeprecationError",
	352:   "UnsupportedOpQueryCommand",
	355:   "InterruptedDueToStorageChange",
	9001:  "SocketException",
	10107: "NotWritablePrimary",
	10334: "BSONObjectTooLarge",
	11000: "DuplicateKey",
	11600: "InterruptedAtShutdown",
	11601: "Interrupted",
	11602: "InterruptedDueToReplStateChange",
	13388: "StaleConfig",
	13435: "NotPrimaryNoSecondaryOk",
	13436: "NotPrimaryOrSecondary",
	46841: "ClientMarkedKilled",
	50768: "NotARetryableWriteCommand",
}

func codeName(code int32) string {
	if name, known := codeNames[code]; known {
		return name
	}
	return fmt.Sprintf("Location%d", code)
}

// New returns a server error with the given code.
func New(code int32, format string, args ...any) *store.Error {
	return &store.Error{Code: code, CodeName: codeName(code), Message: fmt.Sprintf(format, args...)}
}

// Unmodelled returns the error for a MongoDB feature that the model lacks.
func Unmodelled(what string) *store.Error {
	return New(NotImplemented, "mongosim does not model %s", what)
}

// ConversionFailure is the code for a value that cannot be converted, such as an invalid date
// string. Sources: manual, "$dateFromString"; TimeZoneDatabase::fromString in
// src/mongo/db/query/datetime/date_time_support.cpp.
const ConversionFailure = 241
