package idemtest

// Deprecated: use [LoseRequest] and [LoseReply].
const (
	BeforeApply = LoseRequest
	AfterApply  = LoseReply
)
