//go:build fencepost_integration

package overlay

import (
	"runtime/debug"
	"strings"
	"testing"
)

func TestAFlagThatForcesAWholeBuildSaysSo(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("GOCACHE", t.TempDir())
	t.Setenv("GOFLAGS", "")
	relaunch := buildFlags([]debug.BuildSetting{{Key: "-trimpath", Value: "true"}}, "")
	for _, c := range []struct {
		arguments []string
		want      string
	}{
		{[]string{"-c", "-o", "sim.test"}, "the flag -o needs a whole build of its own, with debug information. Add -ldflags=-w"},
		{[]string{"-c", "-gcflags=all=-N"}, "the flag -gcflags needs a whole build of its own.\n"},
		{relaunch, "the flag -trimpath needs"},
		{[]string{"-o", "sim.test", "-ldflags=-w", "-trimpath=false"}, ""},
	} {
		var progress strings.Builder
		_, err := prepare(c.arguments, ".", &progress)
		must(t, err)
		got := progress.String()
		if !strings.Contains(got, c.want) || strings.Count(got, "the flag") != strings.Count(c.want, "the flag") {
			t.Errorf("%q: %s", c.arguments, got)
		}
	}
}
