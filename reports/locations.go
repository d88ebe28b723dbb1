package reports

// Lines of source in a report. Code scanning takes each path to start at the root of the
// repository, wherever the module and the working directory are.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Location is a line of source.
type Location struct {
	// Package is the import path. It and Function are empty if only a log has named the line.
	Package  string `json:"package,omitempty"`
	Function string `json:"function,omitempty"`
	// File starts at the root of the repository, and has slashes.
	File string `json:"file"`
	Line int    `json:"line"`
	// External says that the file is not in the repository. File is then only its name.
	External bool `json:"external,omitempty"`
}

// searchPath is the working directory and the folders above it. The last one is the root of the
// repository.
type searchPath []string

func (folders searchPath) locationsOf(lines []finding.Source) []Location {
	var all []Location
	for _, line := range lines {
		location := Location{Package: line.Package, Function: line.Function, File: line.File(), Line: line.Line, External: true}
		if file, ok := folders.fromRoot(line.Path); ok && filepath.IsAbs(line.Path) {
			location.File = file
			location.External = false
		}
		all = append(all, location)
	}
	return all
}

// location returns the first of a violation's locations that is in the repository, or else the
// first of its lines, or nil.
func (v *Violation) location(folders searchPath) *Location {
	if i := slices.IndexFunc(v.Locations, func(l Location) bool { return !l.External }); i >= 0 {
		return &v.Locations[i]
	}
	if len(v.Lines) > 0 {
		return new(folders.locationOf(v.Lines[0]))
	}
	return nil
}

func (folders searchPath) locationOf(line finding.Line) Location {
	file, _ := folders.fromRoot(line.File)
	return Location{Function: line.Function, File: file, Line: line.Line}
}

// originOf returns a line for the violations of a result that have none: its Origin, or else the
// start of a file that its command names, such as a worker's script, or of one that describes the
// project.
func (folders searchPath) originOf(r *Result) finding.Line {
	if r.Origin.File != "" {
		return finding.Line{File: r.Origin.File, Line: r.Origin.Line}
	}
	_, worker, _ := strings.Cut(r.Reproduce, "--worker")
	words := strings.FieldsFunc(worker, func(c rune) bool { return strings.ContainsRune(` '"=`, c) })
	for _, file := range append(words, "go.mod", "package.json") {
		if _, ok := folders.fromRoot(file); ok && len(filepath.Ext(file)) > 1 {
			return finding.Line{File: file, Line: 1}
		}
	}
	return finding.Line{File: "README.md", Line: 1}
}

// fromRoot returns the path of a file from the root of the repository, and reports whether it is in
// there. A relative path starts at the working directory, or else at the nearest folder above it
// that has such a file, as that of the module does.
func (folders searchPath) fromRoot(file string) (string, bool) {
	root := folders[len(folders)-1]
	for _, folder := range folders {
		path := filepath.FromSlash(file)
		if !filepath.IsAbs(path) {
			path = filepath.Join(folder, path)
		}
		relative, err := filepath.Rel(root, path)
		if err == nil && filepath.IsLocal(relative) && exists(path) {
			return filepath.ToSlash(relative), true
		}
	}
	return file, false
}

// foldersToRoot lists the working directory and those above it, up to the root of its repository.
// Outside a repository, the working directory is the root.
func foldersToRoot() searchPath {
	here, _ := os.Getwd() // without it, no file is found
	folders := []string{here}
	for folder := here; !exists(filepath.Join(folder, ".git")); folders = append(folders, folder) {
		if folder == filepath.Dir(folder) {
			return folders[:1]
		}
		folder = filepath.Dir(folder)
	}
	return folders
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
