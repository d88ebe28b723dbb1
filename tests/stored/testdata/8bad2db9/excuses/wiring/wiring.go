// Package wiring is the production code that imports package attest.
package wiring

import "example.com/excuses/attest"

// Pay spends a new token.
func Pay() { attest.NewToken().Spend() }
