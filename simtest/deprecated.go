package simtest

import "errors"

// ErrNotDeterministic was returned for a world whose runs differ.
//
// Deprecated: such a world is explored too, so this error is no longer returned.
var ErrNotDeterministic = errors.New("simtest: not deterministic")
