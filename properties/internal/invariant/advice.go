package invariant

import (
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// advice is the retry advice that a handler gave with engine.Permanent or engine.RetryAfter.
type advice struct {
	permanent, hasDelay bool
	delay               time.Duration
}

func storedAdvice(failure bson.D) advice {
	return advice{
		permanent: document.Get(failure, "permanent") == true,
		hasDelay:  document.Has(failure, "retryAfterMs"),
		delay:     time.Duration(integer(failure, "retryAfterMs")) * time.Millisecond,
	}
}

// parseAdvice reads the advice that workload handlers repeat in their error messages.
func parseAdvice(message string) (a advice, known bool) {
	_, text, known := strings.Cut(message, protocol.AdviceMark)
	delay, err := time.ParseDuration(text)
	return advice{text == "never", err == nil, delay}, known
}
