// Package races tests the race detector of simulations. Its tests need the flag:
//
//	go run ./cmd/simrun test -race ./tests/harness/races
package races
