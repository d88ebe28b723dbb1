package overlay

// The flags under which Go's cache holds nothing of the usual build, so that they cost minutes.

import (
	"fmt"
	"strings"
)

// flagRemarks returns a line for each such flag.
func (b *build) flagRemarks() string {
	const remark = "fencepost: the flag -%s needs a whole build of its own%s.\n"
	var lines strings.Builder
	for _, name := range []string{"gcflags", "race", "trimpath", "toolexec"} {
		if value, given := b.flag(name); given && value != "false" {
			fmt.Fprintf(&lines, remark, name, "")
		}
	}
	if _, tuned := b.flag("gcflags"); tuned || !b.mayBeDebugged() {
		return lines.String()
	}
	name := "c"
	if _, saved := b.flag("o"); saved {
		name = "o"
	}
	fmt.Fprintf(&lines, remark, name, ", with debug information. Add "+noDebugInfo+" if you need no debugger")
	return lines.String()
}
