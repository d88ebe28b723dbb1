package timeline

import (
	"cmp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

func isFilePoint(point string) bool { return faultspec.BackendOf(point) == faultspec.Files }

// fileTexts describes operations on files. No task carries them, so a reply finds its operation by
// position: it is the next event, unless a fault came between.
func fileTexts(j *journal.Journal) map[*journal.Event]string {
	type key struct {
		process int
		point   string
	}
	texts, open := map[*journal.Event]string{}, map[key][]int{}
	for i := range j.Events {
		switch event := &j.Events[i]; data := event.Data.(type) {
		case *journal.Command:
			if at := (key{event.Process, data.Point}); isFilePoint(data.Point) {
				open[at], texts[event] = append(open[at], i), "is about to "+fileOperation(data, "")
			}
		case *journal.Reply:
			at := key{event.Process, data.Point}
			if last := len(open[at]) - 1; last >= 0 {
				request := &j.Events[open[at][last]]
				if open[at][last] == i-1 {
					texts[request] = ""
				}
				open[at] = open[at][:last]
				texts[event] = fileOperation(request.Data.(*journal.Command), " → "+cmp.Or(data.Error, "ok"))
			}
		case *journal.Remark:
			if data.Detail != "" {
				texts[event] = data.Text + " " + Printable(data.Detail)
			}
		}
	}
	return texts
}

func fileOperation(c *journal.Command, result string) string {
	verb, site, known := strings.Cut(c.Name, " at ")
	text := verb + " " + Printable(clip.To(c.Detail, 120)) + result
	if known {
		text += " (" + site + ")"
	}
	return text
}

func ofFile(event *journal.Event) bool {
	switch data := event.Data.(type) {
	case *journal.Command:
		return isFilePoint(data.Point)
	case *journal.Reply:
		return isFilePoint(data.Point)
	}
	return false
}
