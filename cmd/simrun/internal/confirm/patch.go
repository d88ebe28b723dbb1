package confirm

// Delays as a patch for people, and as an overlay for the go command.

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"
)

// patch returns a diff that git apply takes in the root of the files' module.
func (files sources) patch(root string) string {
	var text strings.Builder
	for _, path := range slices.Sorted(maps.Keys(files)) {
		relative, _ := filepath.Rel(root, path) // it is below the root
		name := filepath.ToSlash(relative)
		label := "a/" + name
		content, err := os.ReadFile(path)
		if err != nil {
			label = "/dev/null"
		}
		text.WriteString(udiff.Unified(label, "b/"+name, string(content), files[path]))
	}
	return text.String()
}

// overlay writes the files into a folder, and returns the argument of the go command's -overlay.
func (files sources) overlay(folder string) (string, error) {
	replaced := map[string]string{}
	for path, content := range files {
		replaced[path] = filepath.Join(folder, fmt.Sprint("file-", len(replaced)))
		if err := os.WriteFile(replaced[path], []byte(content), 0o600); err != nil {
			return "", err
		}
	}
	encoded, _ := json.Marshal(struct{ Replace map[string]string }{replaced}) // it has only strings
	path := filepath.Join(folder, "overlay.json")
	return path, os.WriteFile(path, encoded, 0o600)
}
