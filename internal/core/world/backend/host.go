package backend

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Host is a Store that stands for an outside host, as a mail server does. What it accepts is a side
// effect, and not data of the application.
type Host struct {
	Name string
	// Decide is set by the driver of a crash table. The host asks it before each effect.
	Decide func(Effect) Decision
	// Replay, if set, shows the test an Effect.Value that the host of an earlier run has accepted.
	Replay func(value any)
}

// Effect is what a request asks of a Host.
type Effect struct {
	// Op is that of the request.
	Op *operation.Op
	// Record is its part of an outcome, and Text its whole decoded content.
	Record state.Record
	Text   string
	// Value is what the host keeps of it. It must not refer to the run.
	Value any
}

// Decision is how a Host answers.
type Decision struct {
	Declined bool
	// Takes is the time until the reply.
	Takes time.Duration
}

// Declined is the Reply.Error of a request whose effect a table has declined.
const Declined = "declined once, as the test intends"

// TrustedIssuer is the common name by which the patched crypto/x509 knows the certificate of a
// Host.
const TrustedIssuer = "Fencepost simulated host"

// AnyName, as the last DNS name of such a certificate, makes it valid for every name and address.
const AnyName = "*"
