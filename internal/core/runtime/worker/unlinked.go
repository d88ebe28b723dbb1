package worker

// The first worker keeps its files without names, since its tests may check that they leave nothing
// in the temporary directory. After a fatal error the supervisor inherits their descriptors.

import (
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// unlinkedFolder stands in for the folder that a worker shares with its supervisor.
type unlinkedFolder struct {
	temporary string
	// index has a line for each other file, with its name and its descriptor.
	index *os.File
}

func newUnlinkedFolder(temporary string) (*unlinkedFolder, error) {
	index, err := createUnlinked(temporary)
	return &unlinkedFolder{temporary: temporary, index: index}, err
}

func (u *unlinkedFolder) create(name string) (*os.File, error) {
	file, err := createUnlinked(u.temporary)
	if err != nil {
		return nil, err
	}
	_, err = fmt.Fprintln(u.index, name, file.Fd())
	return file, err
}

func createUnlinked(temporary string) (*os.File, error) {
	file, err := os.CreateTemp(temporary, folderPrefix)
	if err != nil {
		return nil, err
	}
	passToSuccessor(file)
	return file, os.Remove(file.Name())
}

// readUnlinked returns the content of each file of an inherited index, by its name.
func readUnlinked(index string) (map[string]string, error) {
	lines, err := readInherited(index)
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for line := range strings.Lines(lines) {
		name, descriptor, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[name], err = readInherited(descriptor)
		if err != nil {
			return files, err
		}
	}
	return files, nil
}

// readInherited closes the descriptor, so that the next worker does not inherit it too.
func readInherited(descriptor string) (string, error) {
	number, err := strconv.ParseUint(descriptor, 10, 31)
	if err != nil {
		return "", fmt.Errorf("%s names no descriptor: %w", takeoverVariable, err)
	}
	file := os.NewFile(uintptr(number), "descriptor "+descriptor)
	defer file.Close()
	content, err := io.ReadAll(io.NewSectionReader(file, 0, math.MaxInt64))
	return string(content), err
}

func writeFiles(folder string, files map[string]string) error {
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	return nil
}
