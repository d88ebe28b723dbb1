package traffic

// One try by HTTP.

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/protocol"
)

// statusError is an answer that does not accept its request.
type statusError struct {
	status int
	body   string
}

func (e *statusError) Error() string { return fmt.Sprintf("status %d %q", e.status, e.body) }

// StatusOf returns the status of an answer that does not accept its request, or 0 for any other
// error.
func StatusOf(err error) int {
	if answer, ok := errors.AsType[*statusError](err); ok {
		return answer.status
	}
	return 0
}

// HasStatus reports whether an error is an answer with one of the statuses.
func HasStatus(err error, statuses []int) bool {
	return StatusOf(err) != 0 && slices.Contains(statuses, StatusOf(err))
}

// Refusal returns the error of an answer with a status, or with what stands for one.
func Refusal(status int, text string) error {
	return &statusError{status, clip.To(strings.TrimSpace(text), 80)}
}

// isSuccess includes See Other, by which a form says that it is done.
func isSuccess(status int) bool { return status/100 == 2 || status == http.StatusSeeOther }

// Exchange makes one try. Each has its own connection, or net/http might repeat a request by
// itself.
func Exchange(request *http.Request) (history.Reply, error) {
	transport := &http.Transport{DisableKeepAlives: true}
	if request.ProtoMajor == 2 {
		transport.Protocols = &http.Protocols{}
		transport.Protocols.SetUnencryptedHTTP2(true)
	}
	received, err := transport.RoundTrip(request)
	if err != nil {
		return history.Reply{}, err
	}
	defer received.Body.Close()
	if received.StatusCode == http.StatusSwitchingProtocols {
		return history.Reply{}, errUpgrade
	}
	body, err := io.ReadAll(received.Body)
	answer := history.Reply{Status: received.StatusCode, Header: received.Header, Body: string(body), Trailer: received.Trailer, Cut: err}
	if !isSuccess(answer.Status) {
		return answer, Refusal(answer.Status, protocol.Decompressed(answer.Header, answer.Body))
	}
	return answer, err
}

var errUpgrade = errors.New("the answer upgrades the connection, as to a WebSocket, which cannot be a step; use a client of your own for it")
