package idempotency

// Class determines whether the outcome of a guarded function is stored or its key is released.
type Class uint8

// The classes of outcomes.
const (
	Succeeded   Class = iota + 1 // no error: the result is stored and replayed
	Application                  // a permanent rejection: the error is stored and replayed
	Transport                    // a transient failure: the key is released, and a retry runs again
)

// Classifier assigns a Class to the error that a guarded function returned. It must not block.
type Classifier interface {
	Classify(err error) Class
}
