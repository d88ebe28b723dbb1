package table

// Which fields of a step another user may change, and which value only one of the two can have.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/edition"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rival"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// The reasons for which a rival is not raced. Only the first leaves something unchecked.
const (
	refusedRival = "not raced, since the application or a check of the test refuses the rival in place of the step; Service.Rivals can give another"
	sharedAnyway = "not raced, since it is the same as another rival or as a copy"
	notScarce    = "not raced, since both users can have that value"
)

// admitRival completes the recipe of a contest. It returns why the rival is not raced, or "".
func (l *learner) admitRival(c rows.Contest) (reason string, err error) {
	if len(c.Recipe.Varied) > 0 {
		free, err := l.freeFields(c)
		if err != nil {
			return "", err
		}
		rest := slices.DeleteFunc(slices.Clone(free), func(field string) bool { return field == c.Recipe.Kept })
		switch {
		case len(free) == 0: // the rival may still be accepted, with less work than the step
		case c.Recipe.Kept != "" && (len(rest) == 0 || len(rest) == len(free)):
			return sharedAnyway, nil
		default:
			c.Recipe.Varied = rest
		}
	}
	p, err := l.playRivalFirst(c, *c.Recipe)
	if p == nil {
		return refusedRival, err
	}
	own := l.stepIn(p, true)
	switch {
	case c.Recipe.IsGiven && !own.Answer.IsAccepted:
		return refusedRival, invalid(fmt.Errorf("Service.Rivals: the rival of %s is not accepted in its place: %s", c.Held.Name, own.Error))
	case !own.DoesSomeOf(c.Held):
		return refusedRival, nil
	case c.Recipe.Kept != "" && !l.isScarce(l.stepIn(p, false), c.Held):
		return notScarce, nil
	}
	return "", nil
}

// isScarce takes the step as it follows its rival, and as it usually is.
func (l *learner) isScarce(second, usual outline.Step) bool {
	if l.Edition.Has(edition.SharedValues) {
		return !second.DoesAllOf(usual)
	}
	return !second.Answer.IsAccepted
}

// freeFields returns the made-up fields of a step that can vary together. Any other has one of a
// fixed list of values. They are learned once for all rivals of that step.
func (l *learner) freeFields(c rows.Contest) ([]string, error) {
	key := fmt.Sprintf("%s %q", c.Held.Name, c.Recipe.MadeUp)
	free, isKnown := l.free[key]
	if isKnown {
		return free, nil
	}
	free, err := l.addFree(c, nil, c.Recipe.MadeUp)
	l.free[key] = free
	return free, err
}

// addFree halves the candidates until they are accepted, which takes at most two runs for each.
func (l *learner) addFree(c rows.Contest, free, candidates []string) ([]string, error) {
	recipe := *c.Recipe
	recipe.Varied = slices.Concat(free, candidates)
	p, err := l.playRivalFirst(c, recipe)
	switch {
	case p != nil && l.stepIn(p, true).DoesAllOf(c.Held):
		return recipe.Varied, nil
	case err != nil, len(candidates) == 1:
		return free, err
	}
	half := len(candidates) / 2
	free, err = l.addFree(c, free, candidates[:half])
	if err != nil {
		return nil, err
	}
	return l.addFree(c, free, candidates[half:])
}

func (l *learner) playRivalFirst(c rows.Contest, recipe rival.Recipe) (*probe, error) {
	c.Recipe = &recipe
	c.HoldsRival = true
	return l.probeOrder(c, l.toleratedVariations()[0])
}

// stepIn returns the first or the second request of a race.
func (l *learner) stepIn(p *probe, isFirst bool) outline.Step {
	if isFirst {
		return outline.StepIn(p.Observation, p.Race.Held, p.Race.Rival, l.test.App.Recovery)
	}
	return outline.StepIn(p.Observation, p.Race.Rival, observed.Step{}, l.test.App.Recovery)
}
