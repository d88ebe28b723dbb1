package revision

// The part of a change that edits tests, apart from the part that edits their code and inputs.

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// EditsTest reports whether the change may have given a top-level test other rows or messages. It
// has then edited the test or a declaration in a test file that the test uses, or removed or
// renamed a file in testdata. folder is that of the package in the working tree.
func (r *Revision) EditsTest(folder, test string) bool {
	inTree, inCopy, ok := r.bothSides(folder)
	if !ok {
		return false
	}
	if len(testdataOnlyIn(inCopy, inTree)) > 0 {
		return true
	}
	files := testFiles(inTree, inCopy)
	before := parseVersion(inCopy, files)
	after := parseVersion(inTree, files)
	isEdited := func(s statement) bool { return after.texts[s.function] != before.texts[s.function] }
	return slices.ContainsFunc(after.usedBy(test, "TestMain", "init"), isEdited)
}

// usedBy returns the statements of some declarations, and of all that those name in turn. A method
// counts as named with its type.
func (v *version) usedBy(names ...string) []statement {
	declared := map[string][]statement{}
	for _, s := range v.statements {
		name, _, _ := strings.Cut(s.function.name, ".")
		name, _, _ = strings.Cut(name, "[")
		declared[name] = append(declared[name], s)
	}
	var used []statement
	for i := 0; i < len(names); i++ {
		for _, s := range declared[names[i]] {
			used = append(used, s)
			names = append(names, s.names...)
		}
		delete(declared, names[i])
	}
	return used
}

// AdoptTestEdits gives a package of the copy the test files of the working tree, and the files that
// are new in its testdata. Unlike AdoptTests, it keeps the contents of the old inputs.
func (r *Revision) AdoptTestEdits(folder string) error {
	inTree, inCopy, ok := r.bothSides(folder)
	if !ok {
		return nil
	}
	if _, err := r.replaceTestFiles(inTree, inCopy); err != nil {
		return err
	}
	for _, name := range testdataOnlyIn(inTree, inCopy) {
		if err := addFile(inTree, inCopy, name); err != nil {
			return err
		}
	}
	return nil
}

// addFile copies a file between two folders. It follows no link out of the destination.
func addFile(from, to, name string) error {
	text, err := os.ReadFile(filepath.Join(from, name))
	if err != nil {
		return err
	}
	root, err := os.OpenRoot(to)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return err
	}
	return root.WriteFile(name, text, 0o666)
}

// testdataOnlyIn returns the files in the testdata of one folder that another lacks, relative to
// those folders.
func testdataOnlyIn(folder, other string) []string {
	var names []string
	_ = fs.WalkDir(os.DirFS(folder), "testdata", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() && !exists(filepath.Join(other, name)) {
			names = append(names, name)
		}
		return nil // most packages have no testdata
	})
	return names
}

func testFiles(folders ...string) []string {
	return slices.DeleteFunc(goFiles(folders...), func(name string) bool { return !strings.HasSuffix(name, "_test.go") })
}
