package table

// Which fields of a step another user may change, and which value only one of the two can have.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rival"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// The reasons for which a rival is not raced. Only the first leaves something unchecked.
const (
	refusedRival = "not raced, since the application or a check of the test refuses the rival in place of the step; Service.Rivals can give another"
	sharedAnyway = "no race of its own, since another rival or a copy shares that value already"
	notScarce    = "not raced, since sharing that value costs the second user nothing more"
)

// freedom has the made-up fields of a step that can vary together. Any other has one of a fixed
// list of values.
type freedom struct {
	fields []string
	// follower is the step as it follows the rival that varies all those fields.
	follower outline.Step
}

// admitRival completes the recipe of a contest. It returns why the rival is not raced, or "".
func (l *learner) admitRival(c rows.Contest) (reason string, err error) {
	free, err := l.freedomOf(c)
	if err != nil {
		return "", err
	}
	rest := slices.DeleteFunc(slices.Clone(free.fields), func(field string) bool { return field == c.Recipe.Kept })
	switch {
	case len(free.fields) == 0: // the rival may still be accepted, with less work than the step
	case c.Recipe.Kept != "" && (len(rest) == 0 || len(rest) == len(free.fields)):
		return sharedAnyway, nil
	default:
		c.Recipe.Varied = rest
	}
	p, err := l.playRivalFirst(c, *c.Recipe)
	if p == nil {
		return refusedRival, err
	}
	own, follower := l.stepsIn(p)
	switch {
	case c.Recipe.IsGiven && !own.Answer.IsAccepted:
		return refusedRival, invalid(fmt.Errorf("Service.Rivals: the rival of %s is not accepted in its place: %s", c.Held.Name, own.Error))
	case !own.DoesSomeOf(c.Held):
		return refusedRival, nil
	case c.Recipe.Kept != "" && !l.isScarce(follower, free):
		return notScarce, nil
	}
	return "", nil
}

// isScarce reports whether the step gets less if its rival keeps one more of its values.
func (l *learner) isScarce(follower outline.Step, free freedom) bool {
	if len(free.fields) > 0 {
		return free.follower.Answer.IsAccepted && !follower.DoesAllOf(free.follower)
	}
	return !follower.Answer.IsAccepted
}

// freedomOf learns it once for all rivals of a step.
func (l *learner) freedomOf(c rows.Contest) (free freedom, err error) {
	key := fmt.Sprintf("%s %q", c.Held.Name, c.Recipe.MadeUp)
	free, isKnown := l.free[key]
	if !isKnown && len(c.Recipe.MadeUp) > 0 {
		free, err = l.addFree(c, free, c.Recipe.MadeUp)
		l.free[key] = free
	}
	return free, err
}

// addFree halves the candidates until they are accepted, which takes at most two runs for each.
func (l *learner) addFree(c rows.Contest, free freedom, candidates []string) (freedom, error) {
	recipe := *c.Recipe
	recipe.Kept = ""
	recipe.Varied = slices.Concat(free.fields, candidates)
	p, err := l.playRivalFirst(c, recipe)
	if p != nil {
		if own, follower := l.stepsIn(p); l.takesPlace(own, c.Held) {
			return freedom{recipe.Varied, follower}, nil
		}
	}
	if err != nil || len(candidates) == 1 {
		return free, err
	}
	candidates = candidates[:min(len(candidates), maxRivals)]
	half := len(candidates) / 2
	free, err = l.addFree(c, free, candidates[:half])
	if err != nil {
		return free, err
	}
	return l.addFree(c, free, candidates[half:])
}

// takesPlace reports whether a rival is served as its step is. If it does less, and is told
// something else, a page may have refused it.
func (l *learner) takesPlace(own, step outline.Step) bool {
	isToldAlike := l.Library.AreToldAlike(own.Step, step.Step)
	return own.DoesAllOf(step) || (own.DoesSomeOf(step) && isToldAlike)
}

func (l *learner) playRivalFirst(c rows.Contest, recipe rival.Recipe) (*probe, error) {
	c.Recipe = &recipe
	c.HoldsRival = true
	return l.probeOrder(c, l.toleratedVariations()[0])
}

// stepsIn returns the two requests of a race.
func (l *learner) stepsIn(p *probe) (first, second outline.Step) {
	recovery := l.test.App.Recovery
	first = outline.StepIn(p.Observation, p.Race.Held, p.Race.Rival, recovery)
	second = outline.StepIn(p.Observation, p.Race.Rival, observed.Step{}, recovery)
	return first, second
}
