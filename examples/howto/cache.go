package howto

import (
	"context"
	"hash/crc32"
	"sync"
)

// Cache is the subject of docs/guide/invariants.md.
type Cache struct{ shards []shard }

type shard struct {
	mutex  sync.Mutex
	values map[string]string
}

// NewCache returns an empty cache.
func NewCache(shards int) *Cache { return &Cache{make([]shard, shards)} }

func (c *Cache) lock(key string) *shard {
	s := &c.shards[int(crc32.ChecksumIEEE([]byte(key))%uint32(len(c.shards)))]
	if s.mutex.Lock(); s.values == nil {
		s.values = map[string]string{}
	}
	return s
}

// Set stores a value.
func (c *Cache) Set(_ context.Context, key, value string) error {
	s := c.lock(key)
	defer s.mutex.Unlock()
	s.values[key] = value
	return nil
}

// Get returns "" for a key without a value.
func (c *Cache) Get(ctx context.Context, key string) (string, error) {
	s := c.lock(key)
	defer s.mutex.Unlock()
	return s.values[key], ctx.Err()
}

// Close has nothing to release.
func (c *Cache) Close() error { return nil }
