// Package protocol knows what a request means, if it is a call of gRPC or an operation of GraphQL.
// Both send everything by POST, and report most errors with the status 200. It reads only what is
// on the wire, so a test gains no dependency.
package protocol

import (
	"github.com/fencepost-sim/fencepost/internal/core/history"
)

// Call is the meaning of a request.
type Call struct {
	// Name stands for it in outcomes.
	Name   string
	IsRead bool
	// Status returns the one that an answer with the status 200 stands for, with the text of its
	// error.
	Status func(history.Reply) (status int, text string)
	// Values, if set, lists those in a body that is no text.
	Values func(body string) []string
}
