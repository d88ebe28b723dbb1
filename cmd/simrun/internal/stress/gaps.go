package stress

// What an old failure may hide. None of it makes a failure new, since it also differs between two
// searches of the same code.

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// noteGaps is for a failure that the revision has too.
func (p *pairing) noteGaps() {
	if p.before == nil {
		return
	}
	t := p.after.Test
	if p.after.Plan == core.PlainPlan && p.before.Plan != core.PlainPlan {
		t.unchecked("an old failure now needs no switch, so it may have become far more frequent")
	}
	if texts := p.differentTexts(); texts != nil {
		const format = "numbers and later lines are not compared, so one of these may be new: %.120q, %.120q"
		t.unchecked(fmt.Sprintf(format, redact.Text(texts[0]), redact.Text(texts[1])))
	}
}

// differentTexts returns two messages that count as one failure, or nil. They may be those of two
// cases of a table without subtests, unless the revision's message varies too.
func (p *pairing) differentTexts() []string {
	if p.old.vary() || (p.old.differInDetails() && !p.after.FailsForReal) {
		return nil
	}
	for _, variant := range p.after.Test.progress(p.after.Race).state.Variants {
		if variant.Is(p.after.Violation) && len(variant.Texts) > 1 {
			return variant.Texts
		}
	}
	if gist := p.after.Violation.Gist(); !p.isSimilar && gist != p.partner.message {
		return []string{p.partner.message, gist}
	}
	return nil
}
