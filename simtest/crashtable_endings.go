package simtest

// The outcomes of an application, in the terminal and in the file of approved ones.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
)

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
	if !s.report.searched.options.approves {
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
