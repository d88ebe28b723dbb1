package calls

// A dry run that meets three other values says little about what those write. So three values count
// as met only in a call that no further value has masked.

import (
	"slices"
	"strings"
)

// condition holds if a parameter has one of the choices.
type condition struct {
	param   int
	choices []int
}

// mask is the conditions that together end a call early, or undo it.
type mask []condition

// masksOf parses Kind.Masks.
func masksOf(kind *Kind) (all []mask) {
	for _, text := range kind.Masks {
		var m mask
		for setting := range strings.FieldsSeq(text) {
			name, values, _ := strings.Cut(setting, "=")
			c := condition{param: kind.index(name)}
			for value := range strings.SplitSeq(values, "|") {
				c.choices = append(c.choices, written(kind.Name + " " + name + "=" + value).Choices[c.param])
			}
			m = append(m, c)
		}
		all = append(all, m)
	}
	return all
}

func (m mask) holds(choices []int) bool {
	return !slices.ContainsFunc(m, func(c condition) bool { return !slices.Contains(c.choices, choices[c.param]) })
}

// masking returns the parameters of the masks that hold for the choices.
func masking(masks []mask, choices []int) (params []int) {
	for _, m := range masks {
		if !m.holds(choices) {
			continue
		}
		for _, c := range m {
			params = append(params, c.param)
		}
	}
	return params
}

// Masking returns the indexes of the parameters whose values end the call early, or undo it.
func (c Call) Masking() []int { return masking(masksOf(c.Kind), c.Choices) }
