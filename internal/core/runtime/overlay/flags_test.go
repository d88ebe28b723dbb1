package overlay

import "testing"

func TestOnlyTheUsersBuildFlagsAreRepeated(t *testing.T) {
	for setting, want := range map[string]bool{
		"-ldflags=-X main.version=7": true, "-gcflags=all=-l": true, "-tags=sqlite": true, "-race=true": true,
		noDebugInfo: false, noDWARF: false, "-buildmode=exe": false, "CGO_ENABLED=1": false,
	} {
		if IsUsersFlag(setting) != want {
			t.Errorf("%s: want %t", setting, want)
		}
	}
}
