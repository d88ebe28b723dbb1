// Package plain has variables without pointers, of which each isolated process gets a copy.
package plain

// Flag is small enough to share its allocation with another variable, and Table is not.
var (
	Flag  int32
	Table [64]int32
)
