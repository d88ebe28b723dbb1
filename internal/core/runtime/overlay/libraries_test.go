//go:build fencepost_integration

package overlay

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"testing"
)

func TestTheLowestAndNewestLibrariesTakeTheirPatches(t *testing.T) {
	t.Chdir("../../../..")
	for modfile, mayLackFiles := range map[string]bool{"go.mod": true, ".ci/newest.mod": false} {
		for _, l := range libraries {
			inside := path.Join(l.module, path.Dir(l.file)) // a package, because listing one downloads its module
			if strings.HasPrefix(l.module, driverV1) {
				inside = l.module + "/bson"
			}
			requirements := "-modfile=" + modfile
			if path.Base(l.module) == "kfake" { // only simkafka's own module requires it
				requirements = "-C=simtest/simkafka"
			}
			root, err := goOutput("list", requirements, "-find", "-f", "{{.Module.Dir}}", inside)
			must(t, err)
			_, err = patch(strings.TrimSpace(string(root)), l.file, l.edits)
			if err != nil && !(mayLackFiles && errors.Is(err, fs.ErrNotExist)) {
				t.Errorf("%s of %s: %v", l.module, modfile, err)
			}
		}
	}
}
