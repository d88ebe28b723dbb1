package reports

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/properties"
)

func TestALongTimelineIsCutAroundItsViolation(t *testing.T) {
	for _, c := range []struct{ events, step, first, last int }{
		{events: 1000, step: 3, first: 0, last: 999},
		{events: 5000, step: 3, first: 0, last: 999},
		{events: 5000, step: 3000, first: 2101, last: 3100},
		{events: 5000, step: 4999, first: 4000, last: 4999},
	} {
		j := &journal.Journal{Processes: []string{"worker"}}
		var sentences []string
		for step := range c.events {
			j.Events = append(j.Events, journal.Event{Step: step})
			sentences = append(sentences, fmt.Sprint("event ", step))
		}
		lines := strings.Split(strings.TrimSpace(timelineAround(j, sentences, properties.Violation{Step: c.step})), "\n")
		if c.events > maxTimelineLines {
			if !strings.Contains(lines[0], "1000 of the timeline's 5000 lines") {
				t.Errorf("%+v: it begins with %q, want a note on the cut", c, lines[0])
			}
			lines = lines[1:]
		}
		first, last := lines[0], lines[len(lines)-1]
		if !strings.HasSuffix(first, sentences[c.first]) || !strings.HasSuffix(last, sentences[c.last]) {
			t.Errorf("%+v: it runs from %q to %q", c, first, last)
		}
	}
}
