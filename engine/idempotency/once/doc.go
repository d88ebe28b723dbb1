// Package once runs a function once per key, under an [idempotency.Guard].
//
//	receipt, outcome, err := once.Do(ctx, guard, idempotency.Op{Key: key}, once.JSON[Receipt](),
//		func(ctx context.Context) (Receipt, error) { return charge(ctx, order) })
//
// [Do] takes any key. [Webhook], [ConsumerWorker] and [SagaStep] derive the key for you.
//
// Errors are classified by their gRPC code (see [NewClassifier]). A success or a permanent
// rejection is stored and replayed. After any other error, the next call runs the function again.
package once
