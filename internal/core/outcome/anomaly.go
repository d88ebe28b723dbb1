package outcome

// What two overlapping requests have done that no sequential order of them does.

// Anomaly is the same for all differences that one overlap has caused. It is 0 for any other.
type Anomaly int

// The anomalies.
const (
	// SecondSuccess has given both requests what each order gives only one.
	SecondSuccess Anomaly = iota + 1
	// LostUpdate lacks work of a request that was told of its success.
	LostUpdate
	// EffectOfLoser has work of a request that was refused, or keeps even its retries out.
	EffectOfLoser
	// PlainOverlap is all the rest, such as two records with the same position.
	PlainOverlap
)

// HasHadEffect follows the name of the refused request in the text of an EffectOfLoser.
const HasHadEffect = "is refused, but has had an effect"

// Unserialized is Difference.Tolerated for the result of an overlap.
const Unserialized = "two overlapping requests can leave what neither order of them leaves in"
