//go:build fencepost_integration

package redis

import (
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// grammar has the alternatives of each rule; see testdata/grammar.txt.
var grammar = sync.OnceValue(func() map[string][]string {
	rules, name := map[string][]string{}, ""
	for line := range strings.Lines(string(must(os.ReadFile("testdata/grammar.txt")))) {
		if head, rest, starts := strings.Cut(line, " ::= "); starts {
			name, line = head, rest
		}
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			rules[name] = append(rules[name], strings.Split(line, " | ")...)
		}
	}
	return rules
})

var placeholder, blockedClient = regexp.MustCompile(`<[a-z]+>`), regexp.MustCompile(`^[cd]: `)

// generate returns about 40 steps, of one or two themes. Every fourth sequence ends in a failover.
func generate(seed uint64) (steps []string) {
	random := rand.New(rand.NewPCG(seed, 0))
	var expand func(rule string) string
	expand = func(rule string) string {
		alternatives := grammar()[strings.Trim(rule, "<>")]
		return placeholder.ReplaceAllStringFunc(strings.Trim(alternatives[random.IntN(len(alternatives))], "_"), expand)
	}
	themes := []string{expand("theme"), expand("theme"), "any"}
	steps = strings.Split(expand("start"), " ; ")
	for len(steps) < 40 {
		step := expand("step")
		for strings.Contains(step, "COMMAND") {
			step = strings.Replace(step, "COMMAND", expand(themes[random.IntN(7)/3]), 1)
		}
		steps = append(steps, strings.Split(step, " ; ")...)
	}
	if seed%4 == 0 {
		// On the real server a write includes the pops that it unblocks. Here each is a write.
		steps = slices.DeleteFunc(steps, func(step string) bool { return blockedClient.MatchString(step) })
		steps = append(steps, strings.Split(expand("failover"), " ; ")...)
	}
	return steps
}
