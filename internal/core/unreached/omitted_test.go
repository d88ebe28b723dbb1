package unreached

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOmittedNamesWhatAWorkloadLeavesOut(t *testing.T) {
	folder := t.TempDir()
	for name, text := range map[string]string{
		"cache.go": `package cache
			type Config struct{ Shards, Size, TTL int; hidden int }
			type Cache struct{ *core; Name string }
			type core struct{}
			type Cursor interface{ Next(); Seek() }
			type Unused struct{}
			type Option func()
			func New(Config, ...Option) *Cache
			func Load() *Unused
			func WithLog() Option
			func WithLimit(int) Option
			func WithSync() Option
			func (*Cache) Scan() Cursor
			func (*Cache) Purge()
			// Deprecated: Use Purge.
			func (*Cache) Clear()
			func (*core) Get()
			func (*core) Delete()
			func (*core) evict()
			func (Unused) Method()`,
		"load_test.go": `package cache_test
			import "example.com/cache"
			func build() {
				size := simtest.Setting(w, "size", 8, 1)
				options := []cache.Option{cache.WithLog(), cache.WithLimit(size)}
				if simtest.Setting(w, "sync", false, true) {
					options = append(options, cache.WithSync())
				}
				c := cache.New(cache.Config{Shards: simtest.Setting(w, "shards", 1, 2), Size: 2 * size, TTL: 5}, options...)
				c.Get()
				c.Scan().Next()
			}`,
	} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	omitted, err := Omitted([]string{filepath.Join(folder, "load_test.go")}, func(paths []string) ([]Package, error) {
		if !slices.Equal(paths, []string{"example.com/cache"}) {
			t.Errorf("it lists %q", paths)
		}
		return []Package{{folder, []string{"cache.go"}}}, nil
	})
	const want = "the workload never calls cache.Cursor.Seek, cache.Load, cache.Cache.Purge, cache.core.Delete\n" +
		"no setting varies cache.Config.TTL, cache.WithLog\n"
	if omitted.String() != want || err != nil {
		t.Errorf("got %s%v", omitted, err)
	}
}
