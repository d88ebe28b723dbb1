package stress

// The pages and patches of a search. A list in each folder says which files an earlier search has
// written there. Those are removed, or a fixed bug would still be reported beside a green index.

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
)

// fileList has a line for each written file, with its hash and its name.
const fileList = ".stress-files"

// outputFolder writes files, and remembers them.
type outputFolder struct {
	path string
	list strings.Builder
	err  error
}

// openFolder removes the files of the last search that are still as it has written them.
func openFolder(path string) *outputFolder {
	f := &outputFolder{path: path}
	listed, _ := os.ReadFile(filepath.Join(path, fileList)) // the first search finds none
	for line := range strings.Lines(string(listed)) {
		sum, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		if name != filepath.Base(name) {
			continue
		}
		content, err := os.ReadFile(filepath.Join(path, name))
		if err == nil && sum == hashOf(string(content)) {
			f.err = errors.Join(f.err, os.Remove(filepath.Join(path, name)))
		}
	}
	return f
}

// RemoveFiles removes what the last search has written into the folder, unless it was changed.
func RemoveFiles(folder string) error { return openFolder(folder).close() }

func hashOf(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

// write returns the path of the file.
func (f *outputFolder) write(name, content string) string {
	path := filepath.Join(f.path, name)
	f.err = errors.Join(f.err, os.MkdirAll(f.path, 0o777), os.WriteFile(path, []byte(content), 0o666))
	fmt.Fprintln(&f.list, hashOf(content), name)
	return path
}

func (f *outputFolder) close() error {
	list := filepath.Join(f.path, fileList)
	if f.list.Len() > 0 {
		return errors.Join(f.err, os.WriteFile(list, []byte(f.list.String()), 0o666))
	}
	if err := os.Remove(list); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(f.err, err)
	}
	return f.err
}

// WriteFiles writes the page of each failure, and each cause's page for an issue tracker, into the
// folder report. It writes each cause's patch into both folders. Either may be empty.
func (o *Outcome) WriteFiles(report, patches string) error {
	var folders []*outputFolder
	if report != "" {
		folders = append(folders, openFolder(report))
		o.writePages(folders[0])
	}
	if patches != "" && !samePath(patches, report) {
		folders = append(folders, openFolder(patches))
	}
	var err error
	for _, folder := range folders {
		for i, cause := range o.Causes {
			if real := cause.Example().Real; real != nil && real.Patch != "" {
				cause.patchFile = folder.write(fmt.Sprintf("cause-%d.patch", i+1), real.Patch)
			}
		}
		err = errors.Join(err, folder.close())
	}
	return err
}

func samePath(a, b string) bool {
	one, err := filepath.Abs(a)
	other, otherErr := filepath.Abs(b)
	return b != "" && err == nil && otherErr == nil && one == other
}

func (o *Outcome) writePages(folder *outputFolder) {
	for _, f := range o.findings() {
		if f.Page != "" && f.Fails() {
			f.pagePath = folder.write(pageName(f), inert.Text(o.Folders.strip(f.Page)))
			if f.pagePath != "" {
				f.PageFile = filepath.Base(f.pagePath)
			}
		}
	}
	for i, cause := range o.Causes {
		cause.issueFile = folder.write(fmt.Sprintf("cause-%d.md", i+1), o.issuePage(cause))
	}
}

// pageName numbers the failures of a test after the first.
func pageName(f *Finding) string {
	name := strings.ReplaceAll(f.Test.Package.ImportPath, "/", "-") + "-" + strings.Trim(f.Test.Name, "[]")
	failures := slices.DeleteFunc(slices.Clone(f.Test.Findings), func(other *Finding) bool { return !other.Fails() })
	if i := slices.Index(failures, f); i > 0 {
		name += fmt.Sprint("-", i+1)
	}
	return runner.FileName(name) + ".html"
}

// pagePath returns the absolute path that the page of a finding is going to have.
func pagePath(report string, f *Finding) string {
	path := filepath.Join(report, pageName(f))
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}
