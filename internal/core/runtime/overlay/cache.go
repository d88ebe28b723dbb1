package overlay

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// cache is a folder whose entries are named after their contents. Stable paths let Go's build cache
// hit, and parallel builds can share it.
type cache string

func openCache() (cache, error) {
	folder, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("no folder for the runtime overlay: %w", err)
	}
	folder = filepath.Join(folder, "fencepost", "overlay")
	return cache(folder), os.MkdirAll(folder, 0o700)
}

// entry returns the path of an entry. If it is missing, create makes it at a temporary path.
func (c cache) entry(key string, create func(path string) error) (string, error) {
	sum := sha256.Sum256([]byte(key))
	path := filepath.Join(string(c), fmt.Sprintf("%x", sum[:10]))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	temporary, err := os.MkdirTemp(string(c), "unfinished-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(temporary)
	unfinished := filepath.Join(temporary, "entry")
	if err := create(unfinished); err != nil {
		return "", err
	}
	renaming := os.Rename(unfinished, path) // fails if a parallel build was faster
	if _, err := os.Stat(path); err != nil {
		return "", errors.Join(renaming, err)
	}
	return path, nil
}

// folder stores files side by side.
func (c cache) folder(files map[string]string) (string, error) {
	key := ""
	for _, name := range slices.Sorted(maps.Keys(files)) {
		key += name + "\x00" + files[name] + "\x00"
	}
	return c.entry(key, func(path string) error {
		err := os.Mkdir(path, 0o700)
		for name, text := range files {
			err = errors.Join(err, os.WriteFile(filepath.Join(path, name), []byte(text), 0o600))
		}
		return err
	})
}

// link returns another path for a folder that never changes. Without symbolic links it is a copy.
func (c cache) link(folder string) (string, error) {
	return c.entry(folder, func(path string) error {
		if os.Symlink(folder, path) == nil {
			return nil
		}
		return os.CopyFS(path, os.DirFS(folder))
	})
}

// store saves the files, and maps each original path to its replacement.
func (c cache) store(files, replace map[string]string) error {
	for original, text := range files {
		if text == deleted {
			replace[original] = ""
			continue
		}
		name := filepath.Base(original)
		folder, err := c.folder(map[string]string{name: text})
		if err != nil {
			return err
		}
		replace[original] = filepath.Join(folder, name)
	}
	return nil
}

// overlay stores the files, and returns the argument of -overlay.
func (c cache) overlay(files map[string]string) (string, error) {
	index := overlayIndex{map[string]string{}}
	if err := c.store(files, index.Replace); err != nil {
		return "", err
	}
	return c.index(index)
}

func (c cache) index(index overlayIndex) (string, error) {
	text, err := json.Marshal(index)
	if err != nil {
		return "", err
	}
	path, err := c.folder(map[string]string{"overlay.json": string(text)})
	return filepath.Join(path, "overlay.json"), err
}
