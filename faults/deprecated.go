package faults

// Former names of kinds.
const (
	// Deprecated: Use [RouterClock].
	Router = RouterClock
	// Deprecated: Use [VisibilityGap].
	Gap = VisibilityGap
	// Deprecated: Use [LateCommand].
	Late = LateCommand
	// Deprecated: Use [TornFind].
	Torn = TornFind
	// Deprecated: Use [TornUpsert].
	Apart = TornUpsert
	// Deprecated: Use [LoseHistory].
	Forget = LoseHistory
	// Deprecated: Use [TTLPass].
	Expire = TTLPass
	// Deprecated: Use [TTLPause].
	KeepOn = TTLPause
	// Deprecated: Use [DeleteSubscriptions].
	Resign = DeleteSubscriptions
)
