package payload

import (
	"slices"
	"strings"
)

// This file has what only the events that older releases have published need.

// migrationAdvice is for an event without Format.Uncoded, in which an int64 that is meant for a
// codec looks like a time.Duration that is not.
const migrationAdvice = "This event is of an earlier release, and names no types: if the value was meant for the codec, " +
	"run the migration in docs/engine/old-events.md#ambiguous-events"

// olderEventShowsUncoded reports whether Format.Codecs says that no codec has written the part.
func (f Format) olderEventShowsUncoded(p part) bool {
	return f.Codecs != nil && !slices.ContainsFunc(f.Codecs, func(pattern string) bool {
		return covers(strings.TrimPrefix(pattern, "write-only:"), p.path)
	})
}
