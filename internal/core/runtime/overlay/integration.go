package overlay

// Selecting Fencepost's own integration tests, so that its examples run without a flag.

import (
	"os"
	"regexp"
	"strings"
)

// integrationTag marks Fencepost's tests that need this runtime, the go command or a server.
const integrationTag = "fencepost_integration"

var ownModuleLine = regexp.MustCompile(`(?m)^module ` + regexp.QuoteMeta(harness) + `\s*$`)

// selectOwnTests adds integrationTag to the arguments of go test, if the main module is Fencepost.
// The build of any other module keeps its tags.
func (b *build) selectOwnTests(arguments []string) []string {
	modfile, _ := os.ReadFile(b.GOMOD) // there may be no module
	tags, _ := b.flag("tags")
	if !ownModuleLine.Match(modfile) || strings.Contains(tags, integrationTag) {
		return arguments
	}
	arguments = append([]string{b.tagsWith(integrationTag)}, withoutFlag(arguments, "tags")...)
	b.given = append(splitQuoted(b.GOFLAGS), arguments...)
	return arguments
}
