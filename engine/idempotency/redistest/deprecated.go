package redistest

// Deprecated: use [LoseRequest] and [LoseReply].
const (
	TimeoutBefore = LoseRequest
	TimeoutAfter  = LoseReply
)
