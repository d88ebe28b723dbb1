package savedrun

// Files of formats 2 and 3 have some of their data in comments.

import (
	"fmt"
	"regexp"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

var headerComment = regexp.MustCompile(`^# (build|mutant) ([\w-]+)$`)

// readComment takes the data from a comment that has any.
func (r *reader) readComment(line string) {
	var step int
	var process string
	if _, err := fmt.Sscanf(line, "# stalled at step %d: %q", &step, &process); err == nil {
		r.stalled[step] = append(r.stalled[step], process)
	}
	switch match := headerComment.FindStringSubmatch(line); {
	case match == nil:
	case match[1] == "build":
		r.Build = match[2]
	default:
		r.Mutant = match[2]
	}
}

// restoreStalled gives each stall the processes that the comments name.
func (r *File) restoreStalled(j *journal.Journal) {
	for _, event := range j.Events {
		if advance, ok := event.Data.(*journal.Advance); ok {
			advance.Stalled = append(advance.Stalled, r.stalled[event.Step]...)
		}
	}
}
