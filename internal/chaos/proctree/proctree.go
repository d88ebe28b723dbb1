// Package proctree runs a command as a container's runtime does. SIGTERM goes to the command's own
// process. A pause or a kill takes every descendant, whatever its group or session, and so does the
// end of that process, or of this one.
//
// That needs Linux. On macOS every signal goes to the command's process group.
package proctree

import (
	"errors"
	"fmt"
	"strings"
)

// Exit is how a command has ended.
type Exit struct {
	// Failure is its exit status or its signal, and empty after a success.
	Failure string
	// Orphans names the programs that were still running then, and were killed.
	Orphans []string
}

// Err returns nil after a success.
func (e Exit) Err() error {
	switch {
	case e.Failure == "":
		return nil
	case len(e.Orphans) == 0:
		return errors.New(e.Failure)
	}
	return fmt.Errorf("%s; as in a container, that kills what it has left running: %s", e.Failure, strings.Join(e.Orphans, ", "))
}
