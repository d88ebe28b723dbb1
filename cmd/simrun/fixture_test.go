//go:build fencepost_integration

package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// fixtureFolder is t.TempDir with a path that follows from the name. Go's build cache knows a
// package by its folder, so a fixture in a random folder would be compiled for every test.
func fixtureFolder(t *testing.T, name string) string {
	t.Helper()
	sum := sha256.Sum256([]byte(name))
	for n := 1; ; n++ {
		folder := filepath.Join(os.TempDir(), fmt.Sprintf("fencepost-fixture-%x-%d", sum[:4], n))
		err := os.Mkdir(folder, 0o700)
		if errors.Is(err, fs.ErrExist) { // another test has it
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if err := os.RemoveAll(folder); err != nil {
				t.Error(err)
			}
		})
		module := filepath.Join(folder, "module") // a test may also write beside its module
		if err := os.Mkdir(module, 0o700); err != nil {
			t.Fatal(err)
		}
		return module
	}
}
