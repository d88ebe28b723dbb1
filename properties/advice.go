package properties

import (
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// advice is what a handler asked for with engine.Permanent or engine.RetryAfter.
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

// adviceIn reads the advice that the handlers of workloads repeat in the text of their errors.
func adviceIn(message string) (a advice, known bool) {
	_, text, known := strings.Cut(message, protocol.AdviceMark)
	delay, err := time.ParseDuration(text)
	return advice{text == "never", err == nil, delay}, known
}
