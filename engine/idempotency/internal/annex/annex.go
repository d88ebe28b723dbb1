// Package annex lets an adapter store its own data with a rejection.
package annex

// Fields are encoded protobuf fields whose numbers the stored message does not use. Readers that do
// not know them, such as older releases, skip them.
type Fields []byte

// Source is a codec whose annex is appended to the google.rpc.Status of a rejection. Its Decode
// hands the annex to the caller, so the guard calls it only for a replay.
type Source interface {
	Annex() Fields
}
