//go:build fencepost_integration

package overlay

import (
	"path"
	"strings"
	"testing"
)

func TestTheLibrariesTakeTheirPatches(t *testing.T) {
	t.Chdir("../../../..")
	for _, l := range libraries {
		inside := path.Join(l.module, path.Dir(l.file)) // a package, because listing one downloads its module
		if strings.HasPrefix(l.module, driverV1) {
			inside = l.module + "/bson"
		}
		folder := "."
		if path.Base(l.module) == "kfake" { // only simkafka's own module requires it
			folder = "simtest/simkafka"
		}
		root, err := goOutput("list", "-C="+folder, "-find", "-f", "{{.Module.Dir}}", inside)
		must(t, err)
		if _, err := patch(strings.TrimSpace(string(root)), l.file, l.edits); err != nil {
			t.Errorf("%s: %v", l.module, err)
		}
	}
}
