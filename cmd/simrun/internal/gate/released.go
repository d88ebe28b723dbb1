package gate

// A project may pin a release of package simtest that hands over no records, and run a newer
// simrun. The text that those releases print is frozen, so it can be parsed.

import (
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/fencepost-sim/fencepost/reports"
)

var (
	// replayLine captures the flags that replay a failure: those of the build, and the plan's.
	replayLine = regexp.MustCompile(`(?m)^\s*reproduce .*?(?:((?: '?-(?:race|tags)=\S+)+) .*?)?( -simtest\.seed=.*)$`)
	pageLine   = regexp.MustCompile(`(?m)^\s*report    (.+\.html)$`)
)

// releasedViolations returns one for each message that has a command to replay it.
func (t *testResults) releasedViolations(event testEvent, output, rerun string) []reports.Violation {
	var all []reports.Violation
	for _, m := range message.FindAllStringSubmatch(output, -1) {
		replay := replayLine.FindStringSubmatch(m[4])
		if replay == nil {
			continue
		}
		what := fmt.Sprintf("%s:%s: %s", m[1], m[2], m[3])
		violation := reports.Violation{What: what, Story: m[0], Lines: t.lines(event, what), Reproduce: rerun}
		if event.Test != "" {
			violation.Reproduce += replay[1] + replay[2]
		}
		if page := pageLine.FindStringSubmatch(m[4]); page != nil {
			violation.Page = filepath.Base(page[1])
		}
		all = append(all, violation)
	}
	return all
}
