package player

// A setup or a flow that fails without a fault has no table and no timeline. Its error says what
// the programs have answered and printed instead.

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

const shownAnswers, shownOutput = 3, 10

// clues returns lines to add to an error.
func (p *Player) clues() string {
	var answers []string
	for _, s := range p.flow.answered {
		answer := fmt.Sprint(s.reply.Status) // the body of a success may have a token
		if s.err != nil {
			answer = strings.Join(strings.Fields(s.err.Error()), " ")
		}
		answers = append(answers, s.Name+": "+answer)
	}
	waits := cmp.Or(p.hang(), &observed.Hang{}).Waits
	return lastOf("the last answers", answers, shownAnswers) + lastOf("who waits for what", waits, len(waits)) +
		lastOf("the last output", withoutStacks(p.Run.Output()), shownOutput)
}

// lastOutput often says why a program exits at each start.
func (p *Player) lastOutput() string {
	lines := withoutStacks(p.Run.Output())
	if len(lines) == 0 {
		return ""
	}
	return timeline.Printable(lines[len(lines)-1])
}

// frame matches the second line of a stack frame, after the name of its process.
var frame = regexp.MustCompile(`^\S+: \S+\.(go|s):\d+( \+0x[0-9a-f]+)?$`)

// withoutStacks drops the frames that many loggers print after an error, and that would hide it.
func withoutStacks(lines []string) (kept []string) {
	for i, line := range lines {
		isFunction := i+1 < len(lines) && frame.MatchString(lines[i+1])
		if !isFunction && !frame.MatchString(line) {
			kept = append(kept, line)
		}
	}
	return kept
}

func lastOf(title string, lines []string, count int) (text string) {
	if len(lines) == 0 {
		return ""
	}
	for _, line := range lines[max(0, len(lines)-count):] {
		text += "\n  " + timeline.Printable(line)
	}
	return "\n" + title + ":" + text
}

func firstLineOf(err error) string {
	return clip.To(timeline.Printable(clip.FirstLine(err.Error())), 200)
}
