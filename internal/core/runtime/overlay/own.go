package overlay

// The user's own -overlay. Go takes only one, so ours includes it.

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// deleted stands for the contents of a file that an overlay removes.
const deleted = "\x00deleted"

// overlayIndex is the argument of -overlay. An empty replacement removes the file.
type overlayIndex struct{ Replace map[string]string }

// readOverlay reads an index, and resolves its paths as a go command in the folder would.
func readOverlay(file, folder string) (index overlayIndex, err error) {
	var given overlayIndex
	text, err := os.ReadFile(absolute(file, folder))
	if err == nil {
		err = json.Unmarshal(text, &given)
	}
	if err != nil {
		return index, fmt.Errorf("-overlay=%s: %w", file, err)
	}
	index.Replace = map[string]string{}
	for original, replacement := range given.Replace {
		index.Replace[absolute(original, folder)] = absolute(replacement, folder)
	}
	return index, nil
}

func absolute(path, folder string) string {
	if path == "" {
		return ""
	} else if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(folder, path)
}

func (b *build) readOwnOverlay() error {
	file, _ := b.flag("overlay")
	if file == "" {
		return nil
	}
	folder, err := os.Getwd()
	if err == nil {
		b.own, err = readOverlay(file, folder)
	}
	return err
}

// addOwnFiles comes before the patches of modules, which start from the user's text.
func (b *build) addOwnFiles() error {
	for _, original := range slices.Sorted(maps.Keys(b.own.Replace)) {
		b.files[original] = deleted
		if replacement := b.own.Replace[original]; replacement != "" {
			text, err := os.ReadFile(replacement)
			if err != nil {
				return fmt.Errorf("-overlay: %w", err)
			}
			b.files[original] = string(text)
		}
	}
	return nil
}

// source returns the file that the user's build reads in place of a path.
func (b *build) source(path ...string) string {
	original := filepath.Join(path...)
	if replacement, replaced := b.own.Replace[original]; replaced {
		return replacement
	}
	return original
}
