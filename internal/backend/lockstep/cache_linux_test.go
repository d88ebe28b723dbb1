package lockstep

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
)

func TestCacheServesOnlyIntactEntries(t *testing.T) {
	root := t.TempDir()
	t.Setenv("XDG_CACHE_HOME", root)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fill := func(key string, wantCreated bool) {
		t.Helper()
		dir := t.TempDir()
		created := false
		must(Cache{Name: "postgres"}.Fill(dir, []string{key}, func() error {
			created = true
			return cmp.Or(os.MkdirAll(dir+"/data/empty", 0o700), os.WriteFile(dir+"/data/file", []byte(key), 0o600))
		}))
		content, err := os.ReadFile(dir + "/data/file")
		must(err)
		folder, err := os.Stat(dir + "/data/empty")
		must(err)
		if created != wantCreated || string(content) != key || folder.Mode() != os.ModeDir|0o700 {
			t.Errorf("created %t, with the content %q and the mode %v", created, content, folder.Mode())
		}
	}
	fill("a", true)
	fill("a", false)

	entries, err := filepath.Glob(root + "/fencepost/postgres/*")
	must(err)
	content, err := os.ReadFile(entries[0])
	must(err)
	content[len(content)/2] ^= 1
	for _, damaged := range [][]byte{content, content[:20], nil} {
		must(os.WriteFile(entries[0], damaged, 0o600))
		fill("a", true)
		fill("a", false)
	}
	fill("b", true)

	t.Setenv("XDG_CACHE_HOME", entries[0]) // which is no folder
	fill("a", true)
	fill("a", true)
}
