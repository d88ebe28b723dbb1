package simtest

// The outcomes of an application, in the terminal and in the file of approved ones.

import (
	"os"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
)

// approveVariable is the environment variable that, if set, approves every new outcome.
const approveVariable = "FENCEPOST_APPROVE"

// howToApprove returns the end of a table's text, or "" if every outcome is approved.
func (s *worldSearch) howToApprove(table *CrashTable) string {
	var lines string
	for _, ending := range table.Endings {
		if !ending.Approved {
			lines += "\napprove " + ending.Line
		}
	}
	if lines == "" {
		return ""
	}
	folder := runner.FolderOf(s.t.Name())
	path, text, err := folder.ReadBeside(runner.ApprovedFile)
	if os.Getenv(approveVariable) == "" {
		return "\n\nIf an outcome is harmless, add its line to " + path + ":" + lines
	}
	if err == nil {
		err = folder.WriteBeside(runner.ApprovedFile, strings.TrimLeft(text+lines, "\n")+"\n")
	}
	if err != nil {
		return "\n\nThe outcomes could not be approved: " + err.Error()
	}
	return "\n\nThese lines were added to " + path + ". Delete each that is harmful:" + lines
}
