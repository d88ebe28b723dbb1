package overlay

// Moving the packages of a revision to import paths of their own; see package revision.

import (
	"bytes"
	"fmt"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
)

// tree is a folder of packages, with their common import path and their module's file.
type tree struct {
	path, folder, goMod string
	// oldPath and oldFolder are those in the revision.
	oldPath, oldFolder string
}

// relocation adds the packages of one revision to the files of an overlay.
type relocation struct {
	*oldVersion
	trees []tree
	files map[string]string
	// borrowed has the contents of files that the checkout lacks, by their paths in it.
	borrowed map[string][]byte
}

var moduleLine = regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`)

func newRelocation(old *oldVersion, trees []tree, files map[string]string) *relocation {
	r := &relocation{oldVersion: old, files: files, borrowed: map[string][]byte{}}
	for _, t := range trees {
		folder, isInside := below(old.Root, t.folder)
		if !isInside {
			continue
		}
		goMod, _ := below(old.Root, t.goMod)
		now, _ := os.ReadFile(t.goMod)                             // go list has read it
		then, _ := os.ReadFile(filepath.Join(old.Checkout, goMod)) // the module may be new
		t.oldFolder = filepath.Join(old.Checkout, folder)
		t.oldPath = t.path
		if is, was := moduleLine.FindSubmatch(now), moduleLine.FindSubmatch(then); is != nil && was != nil {
			t.oldPath = string(was[1]) + strings.TrimPrefix(t.path, string(is[1]))
		}
		if then != nil && !slices.EqualFunc(bytes.Fields(now), bytes.Fields(then), bytes.Equal) {
			r.note(filepath.ToSlash(goMod) + " has changed, but both versions are built with today's dependencies")
		}
		r.trees = append(r.trees, t)
		old.Modules = append(old.Modules, t.path)
	}
	return r
}

// below returns the path of a file from a folder whose links are resolved.
func below(folder, file string) (relative string, ok bool) {
	resolved, err := filepath.EvalSymlinks(file)
	if err == nil {
		relative, err = filepath.Rel(folder, resolved)
	}
	return relative, err == nil && filepath.IsLocal(relative)
}

func (r *relocation) note(text string) {
	if !slices.Contains(r.Notes, text) {
		r.Notes = append(r.Notes, text)
	}
}

// borrow gives the revision today's version of the files that git ignores, since we cannot know the
// commands that generate them.
func (r *relocation) borrow(ignored []string) {
	for _, name := range ignored {
		text, _ := os.ReadFile(filepath.Join(r.Root, name)) // go list has found it
		r.borrowed[filepath.Join(r.Checkout, name)] = text
	}
	if len(ignored) > 0 {
		r.note(fmt.Sprintf("both versions are built with today's files that git ignores, such as %s", filepath.ToSlash(ignored[0])))
	}
}

// oldPackage is a folder of the revision.
type oldPackage struct {
	// path is its new import path, and target the folder that the go command takes for that.
	path, folder, target string
	goFiles              []string
}

// find reports false for a package that is not of the repository, or that the revision lacks.
func (r *relocation) find(importPath string) (p oldPackage, ok bool) {
	for _, t := range r.trees {
		for _, root := range []string{t.oldPath, t.path} { // the module may have been renamed
			if p := r.packageOf(t, root, importPath); len(p.goFiles) > 0 {
				return p, true
			}
		}
	}
	return oldPackage{}, false
}

// packageOf takes root for the import path of a tree.
func (r *relocation) packageOf(t tree, root, importPath string) oldPackage {
	rest, isWithin := strings.CutPrefix(importPath+"/", root+"/")
	folder := filepath.Join(t.oldFolder, rest)
	if !isWithin || isInOtherModule(folder, t.oldFolder) {
		return oldPackage{}
	}
	isOther := func(file string) bool { return filepath.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") }
	return oldPackage{
		path:    path.Join(t.path, revision.Element(r.Commit), rest),
		folder:  folder,
		target:  filepath.Join(t.folder, revision.Element(r.Commit), rest),
		goFiles: slices.DeleteFunc(r.filesIn(folder), isOther),
	}
}

func isInOtherModule(folder, root string) bool {
	for ; len(folder) > len(root); folder = filepath.Dir(folder) {
		if _, err := os.Stat(filepath.Join(folder, "go.mod")); err == nil {
			return true
		}
	}
	return false
}

func (r *relocation) filesIn(folder string) (files []string) {
	entries, _ := os.ReadDir(folder) // the revision may lack it
	for _, entry := range entries {
		if !entry.IsDir() {
			files = append(files, filepath.Join(folder, entry.Name()))
		}
	}
	for file := range r.borrowed {
		if filepath.Dir(file) == folder && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	return files
}

func (r *relocation) read(file string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if borrowed, ok := r.borrowed[file]; ok && err != nil {
		return borrowed, nil
	}
	return text, err
}

var mainClause = regexp.MustCompile(`(?m)^package main\b`)

// addProgram does nothing unless the path is that of a main package in the revision.
func (r *relocation) addProgram(importPath string) error {
	p, _ := r.find(importPath)
	isMain := slices.ContainsFunc(p.goFiles, func(file string) bool {
		text, _ := r.read(file) // add reports an error
		return mainClause.Match(text) && !bytes.Contains(text, []byte("build ignore"))
	})
	if !isMain {
		return nil
	}
	r.Programs[importPath] = p.path
	// The test may not import a program below the revision's folder internal, but a neighbour may.
	_, inside, _ := strings.Cut(p.path+"/", revision.Element(r.Commit))
	_, hidden, _ := strings.Cut(inside, "/internal/")
	up := ""
	if strings.Contains(inside, "/internal/") {
		up = strings.Repeat("../", strings.Count(hidden, "/")+1)
	}
	name := fmt.Sprint("fencepostlink", len(r.importers))
	r.files[filepath.Join(p.target, up, name, "link.go")] = fmt.Sprintf("package %s\n\nimport _ %q\n", name, p.path)
	r.importers = append(r.importers, path.Join(p.path, up, name))
	return r.add(p)
}

// add adds a package with those that it imports.
func (r *relocation) add(p oldPackage) error {
	if slices.Contains(r.packages, p.path) {
		return nil
	}
	r.packages = append(r.packages, p.path)
	var others []string
	for _, file := range r.filesIn(p.folder) {
		if slices.Contains([]string{".s", ".S", ".c", ".h"}, filepath.Ext(file)) {
			others = append(others, file)
		}
	}
	for _, file := range p.goFiles {
		text, err := r.read(file)
		if err != nil {
			return err
		}
		others = append(others, r.embedded(p.folder, text)...)
		if err := r.addGoFile(p, file, text); err != nil {
			return err
		}
	}
	for _, file := range others {
		text, err := r.read(file)
		if err != nil {
			return err
		}
		target := p.target + strings.TrimPrefix(file, p.folder)
		if _, isSource := r.files[target]; !isSource {
			r.files[target] = string(text)
		}
	}
	return nil
}

var storesImportPath = regexp.MustCompile(`\bgob\.Register\(|\.PkgPath\(\)`)

func (r *relocation) addGoFile(p oldPackage, file string, text []byte) error {
	if use := storesImportPath.Find(text); use != nil {
		r.note(fmt.Sprintf("the old packages have other import paths, so data is not portable if %s) puts one into it", bytes.Trim(use, ".)")))
	}
	tokens := scan(text)
	text = slices.Clone(text)
	for i := endOfImports(tokens) - 1; i > 0; i-- {
		t := tokens[i]
		replacement := t.text
		importPath, _ := strconv.Unquote(t.text) // "" unless it is a string
		if imported, ok := r.find(importPath); ok {
			replacement = strconv.Quote(imported.path)
			if err := r.add(imported); err != nil {
				return err
			}
		}
		if tokens[i-1].kind == token.PACKAGE && t.text == "main" {
			replacement = linkedMain
		}
		if replacement != t.text {
			text = slices.Replace(text, t.offset, t.offset+len(t.text), []byte(replacement)...)
		}
	}
	r.files[filepath.Join(p.target, filepath.Base(file))] = linkable(file, text)
	return nil
}

var (
	embedLine    = regexp.MustCompile(`(?m)^\s*//go:embed\s(.*)`)
	embedPattern = regexp.MustCompile("\"[^\"]*\"|`[^`]*`|\\S+")
)

// embedded lists the files that a source file may embed. The go command makes the exact choice.
func (r *relocation) embedded(folder string, text []byte) (files []string) {
	for _, line := range embedLine.FindAllSubmatch(text, -1) {
		for _, pattern := range embedPattern.FindAllString(string(line[1]), -1) {
			pattern = strings.TrimPrefix(strings.Trim(pattern, "\"`"), "all:")
			files = append(files, r.matching(folder, pattern)...)
		}
	}
	return files
}

// matching lists the files that match a pattern, or are below a folder that does.
func (r *relocation) matching(folder, pattern string) (files []string) {
	tree := os.DirFS(folder)
	matches, _ := fs.Glob(tree, pattern) // the go command reports a bad pattern
	for _, match := range matches {
		_ = fs.WalkDir(tree, match, func(name string, entry fs.DirEntry, err error) error { // and a missing file
			file := filepath.Join(folder, name)
			if err == nil && entry.Type().IsRegular() && name != "go.mod" && !isInOtherModule(filepath.Dir(file), folder) {
				files = append(files, file)
			}
			return err
		})
	}
	for file := range r.borrowed {
		name, isBelow := strings.CutPrefix(file, folder+string(filepath.Separator))
		for name = filepath.ToSlash(name); isBelow && name != "."; name = path.Dir(name) {
			if matches, _ := path.Match(pattern, name); matches {
				files = append(files, file)
			}
		}
	}
	return files
}
