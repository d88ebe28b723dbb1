// Package checkers has the tests of the invariants themselves. They edit the journals of runs, and
// require that an invariant accuses exactly what it should, and that each excuse ends at its bound.
package checkers
