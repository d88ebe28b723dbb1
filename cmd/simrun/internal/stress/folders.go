package stress

// Reports are shared with others, so they leave out the folders of this machine.

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
)

// localFolders lists absolute paths, the longest first.
type localFolders []string

func foldersOf(build *overlay.StressBuild, packages []overlay.TestedPackage, temporary string) localFolders {
	here, _ := os.Getwd()       // without it, no path has it
	home, _ := os.UserHomeDir() // likewise
	all := append(build.Folders(), temporary, here, home)
	if filepath.IsAbs(os.Args[0]) {
		all = append(all, filepath.Dir(os.Args[0]))
	}
	for _, p := range packages {
		all = append(all, p.ModuleDir)
	}
	return localFolders{}.with(all...)
}

// with adds folders.
func (l localFolders) with(more ...string) localFolders {
	all := slices.DeleteFunc(slices.Concat(l, more), func(folder string) bool { return len(folder) <= 1 })
	slices.SortFunc(all, func(a, b string) int {
		if len(a) != len(b) {
			return len(b) - len(a)
		}
		return strings.Compare(a, b)
	})
	return slices.Compact(all)
}

// strip makes each path in a text relative to the folder that it is in.
func (l localFolders) strip(text string) string {
	for _, folder := range l {
		if !strings.Contains(text, folder) {
			continue
		}
		// The folder must be a whole path: neither the end of another, nor the start of a longer
		// name.
		const before = `(^|[^\w./-]|\\[nt])`
		quoted := regexp.QuoteMeta(folder)
		text = regexp.MustCompile(before+quoted+`/`).ReplaceAllString(text, "$1")
		text = regexp.MustCompile(before+quoted+`($|[^\w./-])`).ReplaceAllString(text, "$1.$2")
	}
	return text
}
