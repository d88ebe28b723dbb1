package sqltext

import "strings"

// Cache remembers what a store has made of each text, since all runs send mostly the same ones.
type Cache[T any] map[string]*T

// Get calls describe for a new text. The caller must not change the result.
func (c Cache[T]) Get(sql string, describe func(sql string) *T) *T {
	const maxCount, maxSize = 2000, 1 << 16 // texts with literals may all differ, and hold blobs
	if known := c[sql]; known != nil {
		return known
	}
	if len(c) == maxCount {
		clear(c)
	}
	described := describe(sql)
	if len(sql) <= maxSize {
		c[strings.Clone(sql)] = described
	}
	return described
}
