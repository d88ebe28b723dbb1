package overlay

import (
	"fmt"
	"go/version"
	"strings"
)

// testedToolchain is the one that CI uses. The overlay relies on more of the runtime than its
// patterns can check, so it refuses other releases.
const testedToolchain = "go1.27.5"

const pinAdvice = "Upgrade Fencepost, or set GOTOOLCHAIN=" + testedToolchain + ", which Go then downloads"

// checkRelease refuses a toolchain of another release than the tested one.
func checkRelease(goVersion string) error {
	if release := version.Lang(testedToolchain); version.Lang(strings.Fields(goVersion)[0]) != release {
		return fmt.Errorf("it supports %s, not %s. %s", release, goVersion, pinAdvice)
	}
	return nil
}
