package fidelity

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var nonterminal = regexp.MustCompile(`<\w+>`)

// generatedCases expands testdata/grammar.txt. Case i depends only on the seed and on i.
func generatedCases(t testing.TB, seed uint64, count int) []testCase {
	rules := map[string][]string{}
	for _, line := range lines(t, "grammar.txt") {
		name, alternatives, _ := strings.Cut(line, " = ")
		rules["<"+name+">"] = append(rules["<"+name+">"], strings.Split(alternatives, " | ")...)
	}
	cases := make([]testCase, count)
	for i := range cases {
		random := rand.New(rand.NewPCG(seed, uint64(i)))
		var expand func(string) string
		expand = func(name string) string {
			if i%2 == 1 && slices.Contains(rules["<mistyped>"], name) && random.IntN(7) == 0 {
				name = "<any>"
			}
			choice := rules[name][random.IntN(len(rules[name]))]
			return nonterminal.ReplaceAllStringFunc(choice, expand)
		}
		c := testCase{name: fmt.Sprintf("generated/%d-%d", seed, i), plain: true}
		script := rules["<plain>"][random.IntN(len(rules["<plain>"]))]
		if rare := random.IntN(30); rare < len(rules["<rare>"]) {
			script, c.plain = rules["<rare>"][rare], false
		}
		for line := range strings.FieldsSeq(script) {
			c.steps = append(c.steps, parseStep(t, nonterminal.ReplaceAllStringFunc(line, expand)))
		}
		cases[i] = c
	}
	return cases
}
