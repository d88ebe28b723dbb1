// Package commandmutants has only tests, which check the engine's searches themselves. They derive
// mutants from the commands that the engine sends, and require that some run kills each of them or
// that testdata/survivors.txt says why none does. They also require that the sweep reaches every
// command and crosses every size.
package commandmutants
