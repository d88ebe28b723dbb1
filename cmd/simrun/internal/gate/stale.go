package gate

// Tests write a page for each failure. A later run removes those pages, or a fixed bug would still
// read "violated" beside a green index. Nothing else in the report folder is touched.

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// pageList names the pages that the last run's tests wrote, one a line.
const pageList = ".test-pages"

// replacePages removes the last run's pages. Calling record lists the pages written since.
func replacePages(folder string) (record func() error, err error) {
	list := filepath.Join(folder, pageList)
	listed, _ := os.ReadFile(list) // an unusable folder is reported when the report is written
	var kept []string
	for _, name := range pagesIn(folder) {
		if slices.Contains(strings.Fields(string(listed)), name) {
			err = errors.Join(err, os.Remove(filepath.Join(folder, name)))
		} else {
			kept = append(kept, name)
		}
	}
	return func() error {
		written := slices.DeleteFunc(pagesIn(folder), func(name string) bool { return slices.Contains(kept, name) })
		if len(written) > 0 {
			return os.WriteFile(list, []byte(strings.Join(written, "\n")+"\n"), 0o666)
		}
		if listed != nil {
			return os.Remove(list)
		}
		return nil
	}, err
}

func pagesIn(folder string) []string {
	names, _ := fs.Glob(os.DirFS(folder), "*.html") // fails only for a bad pattern
	return names
}
