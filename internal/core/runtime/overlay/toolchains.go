package overlay

import (
	"fmt"
	"go/version"
	"slices"
	"strings"
)

// toolchains are those that CI tests, one of each supported release, oldest first. The overlay
// relies on more of the runtime than its patterns can check, so it refuses other releases.
var toolchains = []string{"go1.26.8", "go1.27.5"}

// supported returns the release of a toolchain, such as go1.26.
func supported(goVersion string) (release string, err error) {
	var releases []string
	for _, tested := range toolchains {
		releases = append(releases, version.Lang(tested))
	}
	release = version.Lang(strings.Fields(goVersion)[0])
	if !slices.Contains(releases, release) {
		err = fmt.Errorf("it supports %s, not %s. %s", strings.Join(releases, " and "), goVersion, pinAdvice(release))
	}
	return release, err
}

// pinAdvice names the tested toolchain of a release, or else the newest.
func pinAdvice(release string) string {
	pinned := ""
	for _, pinned = range toolchains {
		if version.Lang(pinned) == release {
			break
		}
	}
	return "Upgrade Fencepost, or set GOTOOLCHAIN=" + pinned + ", which Go then downloads"
}
