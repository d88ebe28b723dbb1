package journal

// Deprecated: use [Unknown], [Duplicate] and [Refused].
const (
	ResultUnknown   = "unknown"
	ResultDuplicate = "duplicate"
	ResultRefused   = "refused"
)
