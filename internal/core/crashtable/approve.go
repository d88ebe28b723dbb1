package crashtable

// The outcomes of an application, in the terminal and in the file of approved ones.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
)

// HowToApprove returns the end of a table's text, or "" if every outcome is approved. With writes,
// it adds the lines to the test's file.
func (t *Table) HowToApprove(folder runner.Folder, writes bool) string {
	var lines string
	for _, ending := range t.Endings {
		if !ending.Approved {
			lines += "\napprove " + ending.Line
		}
	}
	if lines == "" {
		return ""
	}
	path, text, err := folder.ReadBeside(runner.ApprovedFile)
	if !writes {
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
