// Package checkout is an example of two whole programs under test. cmd/checkout takes orders, and
// asks cmd/ledger to charge them. Neither imports Fencepost.
package checkout
