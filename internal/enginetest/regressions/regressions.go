// Package regressions is the corpus of the engine's saved runs. It is the harness's own; users want
// [simtest].
package regressions

import "embed"

// Files are the runs, each in the format that "simrun replay" reads, without a journal.
//
//go:embed *.txt kills/*.txt
var Files embed.FS

// The patterns of the two kinds of run.
const (
	// Bugs have exposed a bug, or the limit of a guarantee. All of their faults must fire.
	Bugs = "*.txt"
	// Kills kill a mutant of a command that no search does. A fault may fire only with that mutant.
	Kills = "kills/*.txt"
)
