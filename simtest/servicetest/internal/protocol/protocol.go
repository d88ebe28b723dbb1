// Package protocol knows what a request means, if it is a call of gRPC or Connect, or an operation
// of GraphQL. They send everything by POST, and report many errors with the status 200. It reads
// only what is on the wire, so a test gains no dependency.
package protocol

import (
	"net/http"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
)

// Call is the meaning of a request.
type Call struct {
	// Name stands for it in outcomes.
	Name   string
	IsRead bool
	// Result reads an uncompressed answer that has the HTTP status 200.
	Result func(history.Reply) Result
	// Values, if set, lists those in a body that is no text.
	Values func(body string) []string
	// Passing is a status that the client retries, and that an outcome does not call a refusal.
	Passing int
}

// Result has the HTTP status that an answer stands for, and the text of its error.
type Result struct {
	Status int
	Text   string
	// Partial identifies each error of an answer that has data too.
	Partial []string
}

// Decompressed undoes a Content-Encoding. It returns any other body as it is.
func Decompressed(header http.Header, body string) string {
	return outbound.Decompressed(header.Get("Content-Encoding"), body)
}
