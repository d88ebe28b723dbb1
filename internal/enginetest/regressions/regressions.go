// Package regressions holds the plans of runs that once exposed a bug, or the limit of a guarantee.
// It is the harness's own; users want [simtest].
package regressions

import "embed"

// Files are the plans, each in the format that "simrun replay" reads, without a journal.
//
//go:embed *.txt
var Files embed.FS
