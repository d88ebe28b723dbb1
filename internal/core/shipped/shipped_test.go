//go:build fencepost_integration

package shipped

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestDependencyInAnotherVersionIsNamed(t *testing.T) {
	t.Setenv("GOFLAGS", "-mod=mod")
	t.Setenv("GOPROXY", "off")
	t.Setenv("GOWORK", "off")
	const libraries = "replace same.example/a => ../a\n"
	files := fstest.MapFS{}
	for name, text := range map[string]string{
		"a/go.mod":    "module same.example/a",
		"a/a.go":      "package a",
		"b/go.mod":    "module other.example/b",
		"b/b.go":      "package b",
		"app/go.mod":  "module shop\ngo 1.22\nrequire same.example/a v1.0.0\nrequire other.example/b v1.2.0\n" + libraries,
		"app/main.go": `package main; import (_ "same.example/a"; _ "other.example/b"; _ "os")`,
		"test/go.mod": "module test\ngo 1.22\nrequire shop v0.0.0\nreplace shop => ../app\nreplace other.example/b => ../b\n" + libraries,
		"test/own.go": "package main",
	} {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	root := t.TempDir()
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}
	got, err := Differences(filepath.Join(root, "test"), []string{"shop", "test"})
	if want := []string{"other.example/b (a folder, not v1.2.0)"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
	if _, err := Differences(root, []string{"shop"}); err == nil || !strings.Contains(err.Error(), "go list") {
		t.Errorf("outside a module: %v", err)
	}
}
