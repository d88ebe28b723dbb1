package invariant

import (
	"context"
	"regexp"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// cause identifies an error in a journal, which stores errors as text. Each is taken from the
// error's definition, so that rewording an error cannot disable a check.
type cause string

var (
	causeDeadline     = cause(context.DeadlineExceeded.Error())
	causeCanceled     = cause(context.Canceled.Error())
	causeLeaseLost    = cause(engine.ErrLeaseLost.Error())
	causeClosed       = cause(engine.ErrClosed.Error())
	causeTimeout      = cause(engine.ErrHandlerTimeout.Error())
	causeSnoozed      = cause(protocol.Snoozed)
	causeClaimLost    = cause(idempotency.ErrLostClaim.Error())
	causeEnginePanic  = cause(protocol.Panicked)
	causeUnknown      = cause(store.ErrUnknownOutcome.Error())
	causeKeyReused    = cause(engine.ErrKeyReused.Error())
	causeUndiscovered = cause(protocol.Undiscovered)
	causeTooMany      = cause(journal.TooMany)
	causeTooFew       = cause(protocol.TooFew)
	causeWrongPayload = cause(journal.NotAsPublished)
)

// in reports whether a recorded error is the cause, or wraps it.
func (c cause) in(recorded string) bool { return strings.Contains(recorded, string(c)) }

// begins reports whether the recorded error is the cause itself, unwrapped.
func (c cause) begins(recorded string) bool { return strings.HasPrefix(recorded, string(c)) }

// codesByName holds the MongoDB errors that a check tells apart.
var codesByName = map[string]int{
	"DuplicateKey": store.CodeDuplicateKey, "NamespaceExists": store.CodeNamespaceExists,
	"ConversionFailure": store.CodeConversionFailure,
}

// recordedCode matches the forms of a code. The model records "(Name)". A real server's write
// errors have no name, so chaos records "(241)". The driver prints only their message, which for a
// duplicate key begins with the code.
var recordedCode = regexp.MustCompile(`\((?:Location)?(\d+)\) |\(([A-Z]\w+)\) |\bE(11000) `)

// serverCode returns the MongoDB code of a recorded error, or 0 if it has none that is known. Only
// the first code counts: the message that follows may quote the user's data.
func serverCode(recorded string) int {
	if recorded == "" {
		return 0
	}
	match := recordedCode.FindStringSubmatch(recorded)
	if match == nil {
		return 0
	}
	if code, err := strconv.Atoi(match[1] + match[3]); err == nil {
		return code
	}
	return codesByName[match[2]]
}

// isResult reports whether an error is an expected reply: "already exists" or "deadline passed".
func isResult(recorded string) bool {
	code := serverCode(recorded)
	return code == store.CodeDuplicateKey || code == store.CodeNamespaceExists || code == store.CodeConversionFailure
}
