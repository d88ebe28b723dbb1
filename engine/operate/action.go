package operate

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

// Request names the operator and the reason. Both are required, and are stored with the action.
type Request struct {
	By, Reason string
	// DryRun reports what would happen and writes nothing. It needs neither By nor Reason.
	DryRun bool
	// Revision, unless empty, is the [Result.Revision] of a dry run. The action returns ErrRefused
	// if its delivery has changed since, or its topic was paused or resumed, even by an earlier
	// call with this request. A skip is not refused for further attempts of its delivery. RetryAll,
	// DismissAll and Remove take no revision.
	Revision string
	// IfItFails lets Skip accept a delivery whose handler is running, unless that is at most once.
	// The skip then takes effect if that attempt fails or snoozes, and has none if it succeeds.
	// [Result.IfItFails] says that this is the case.
	IfItFails bool
}

const maxText = 500 // characters of By and Reason

// Validate returns the error that an action would return about the request.
func (r Request) Validate() error {
	for _, field := range [][2]string{{"the operator's name", r.By}, {"a reason", r.Reason}} {
		switch name, text := field[0], field[1]; {
		case strings.TrimSpace(text) == "" && !r.DryRun:
			return fmt.Errorf("%w: %s is required", ErrInvalid, name)
		case !utf8.ValidString(text) || utf8.RuneCountInString(text) > maxText:
			return fmt.Errorf("%w: %s must be at most %d characters of UTF-8", ErrInvalid, name, maxText)
		}
	}
	return nil
}

// record is the field of a pipeline update that appends the action to the document.
func (r Request) record(kind string) bson.E { return lifecycle.RecordAction(kind, r.By, r.Reason) }

// Action is the record of what an operator did.
type Action struct {
	Kind   string    `json:"kind" bson:"kind"` // retry, skip, dismiss, pause, resume or remove
	By     string    `json:"by" bson:"by"`
	Reason string    `json:"reason" bson:"reason"`
	At     time.Time `json:"at" bson:"at"`
}

// Result is what an action did, or would do. With an error, it holds the changes known to be done.
type Result struct {
	// Changed counts the deliveries or topics changed, and Unchanged those already in that state.
	Changed   int `json:"changed"`
	Unchanged int `json:"unchanged"`
	// Refused lists what RetryAll left out. The other actions return ErrRefused.
	Refused  []Refusal `json:"refused,omitempty"`
	Warnings []string  `json:"warnings,omitempty"`
	// IfItFails is set if a skip waits for the running attempt: see [Request.IfItFails].
	IfItFails bool `json:"ifItFails,omitempty"`
	// OnlyCopies is set if Remove found no subscription, only the copies of an interrupted
	// takeover.
	OnlyCopies bool `json:"onlyCopies,omitempty"`
	// Until is the bound that RetryAll or DismissAll used.
	Until time.Time `json:"until,omitzero"`
	// Selection is a checksum of the failures that RetryAll or DismissAll has matched. Compare that
	// of two dry runs to see whether a confirmation still holds.
	Selection uint64 `json:"-"`
	// Revision identifies the state in which a dry run has found the one delivery or topic that it
	// would change. Pass it as [Request.Revision] to act only on that state.
	Revision string `json:"-"`
}

// Refusal counts the deliveries that were left out for one reason.
type Refusal struct {
	Reason string `json:"reason"`
	Count  int    `json:"count"`
}

func (r *Result) refuse(reason string) {
	for i := range r.Refused {
		if r.Refused[i].Reason == reason {
			r.Refused[i].Count++
			return
		}
	}
	r.Refused = append(r.Refused, Refusal{reason, 1})
}

func (r *Result) warn(s subscription, text string) {
	r.Warnings = append(r.Warnings, s.describe()+" "+text)
}

func refused(format string, values ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, values...))
}
