package calls

// Random scripts, steered towards the combinations that no earlier script has had.

import "slices"

// Source supplies random numbers.
type Source interface {
	// Below returns a number from 0 to n-1. The name says what it is for.
	Below(n int, name string) int
}

const (
	scriptLength = 24
	// steeredPairs is how many missing pairs one script is given.
	steeredPairs = 9
)

// value is one value of one parameter of a kind, by their indexes.
type value struct{ kind, param, choice uint8 }

// triple is three values of one call, in the order of its parameters.
type triple [3]value

// pair is a value of one call, and a value of a later call of the same script.
type pair [2]value

// Generator draws scripts until every triple and every pair has occurred.
type Generator struct {
	triples [][]triple // that are missing, by kind
	masks   [][]mask   // by kind
	pairs   []pair     // that are missing
}

// NewGenerator returns a generator to which every combination is still missing.
func NewGenerator() *Generator {
	g := &Generator{triples: make([][]triple, len(Kinds))}
	var all []value
	for k, kind := range Kinds {
		var values []value
		for p, param := range kind.Params {
			for choice := range param.Values {
				values = append(values, value{uint8(k), uint8(p), uint8(choice)})
			}
		}
		g.triples[k] = triplesOf(values)
		g.masks = append(g.masks, masksOf(kind))
		all = append(all, values...)
	}
	for _, first := range all {
		for _, second := range all {
			if second.kind > 0 { // nothing precedes open
				g.pairs = append(g.pairs, pair{first, second})
			}
		}
	}
	return g
}

func triplesOf(values []value) (all []triple) {
	for i, a := range values {
		for j := i + 1; j < len(values); j++ {
			for _, c := range values[j+1:] {
				if b := values[j]; a.param < b.param && b.param < c.param {
					all = append(all, triple{a, b, c})
				}
			}
		}
	}
	return all
}

// Complete reports whether no combination is missing.
func (g *Generator) Complete() bool {
	return len(g.pairs) == 0 && !slices.ContainsFunc(g.triples, func(missing []triple) bool { return len(missing) > 0 })
}

// Draw returns the next script.
func (g *Generator) Draw(s Source) Script {
	// An early publication lets subscriptions begin behind an event, and subscriptions to both
	// topics give the later calls something to act on.
	script := Script{
		g.call(s, 0),
		pinned(s, "publish"),
		pinned(s, "subscribe", "replica=worker-1", "topic=a"),
		pinned(s, "subscribe", "replica=worker-2", "topic=b"),
		pinned(s, "subscribe", "replica=shipping"),
	}
	var later Script
	for range min(steeredPairs, len(g.pairs)) {
		missing := g.pairs[s.Below(len(g.pairs), "pair")]
		if missing[0].kind > 0 {
			script = append(script, g.call(s, missing[0].kind, missing[0]))
		} else {
			script[0].Choices[missing[0].param] = int(missing[0].choice)
		}
		later = append(later, g.call(s, missing[1].kind, missing[1]))
	}
	for len(script)+len(later) < scriptLength {
		script = append(script, g.call(s, g.drawKind(s)))
		g.coverTriples(script[len(script)-1])
	}
	script = append(script, later...)
	g.cover(script)
	return script
}

// drawKind draws by weight, and prefers a kind that still lacks triples.
func (g *Generator) drawKind(s Source) uint8 {
	var urn []uint8
	for k, kind := range Kinds {
		weight := kind.Weight
		if k > 0 && len(g.triples[k]) > 0 {
			weight = 8 * max(weight, 4)
		}
		urn = append(urn, slices.Repeat([]uint8{uint8(k)}, weight)...)
	}
	return urn[s.Below(len(urn), "kind")]
}

// open marks a parameter that has no value yet.
const open = -1

// fill draws the open parameters, and draws again those that mask the others.
func fill(s Source, kind *Kind, masks []mask, taken []int) Call {
	call := Call{kind, slices.Clone(taken)}
	redraw := func(p int) {
		if taken[p] == open {
			call.Choices[p] = s.Below(len(kind.Params[p].Values), kind.Params[p].Name)
		}
	}
	for p := range taken {
		redraw(p)
	}
	const tries = 8 // the taken values may leave no way out
	for range tries {
		for _, p := range masking(masks, call.Choices) {
			redraw(p)
		}
	}
	return call
}

// pinned returns a random call with some settings.
func pinned(s Source, name string, settings ...string) Call {
	call := written(name)
	call.Choices = slices.Repeat([]int{open}, len(call.Choices))
	for _, setting := range settings {
		if err := call.set(setting); err != nil {
			panic(err)
		}
	}
	return fill(s, call.Kind, masksOf(call.Kind), call.Choices)
}

// call returns a random call that has the fixed values, and as many missing triples as fit. Only
// the first of those may bring a mask.
func (g *Generator) call(s Source, kind uint8, fixed ...value) Call {
	taken := with(slices.Repeat([]int{open}, len(Kinds[kind].Params)), fixed)
	conflicts := func(v value) bool { return taken[v.param] != open && taken[v.param] != int(v.choice) }
	missing, masks := g.triples[kind], g.masks[kind]
	start := s.Below(max(1, len(missing)), "triple")
	for i := range missing {
		t := missing[(start+i)%len(missing)][:]
		if slices.ContainsFunc(t, conflicts) {
			continue
		}
		if more := with(taken, t); i == 0 || len(masking(masks, more)) == len(masking(masks, taken)) {
			taken = more
		}
	}
	return fill(s, Kinds[kind], masks, taken)
}

func with(choices []int, values []value) []int {
	choices = slices.Clone(choices)
	for _, v := range values {
		choices[v.param] = int(v.choice)
	}
	return choices
}

func (c Call) has(v value) bool { return c.Choices[v.param] == int(v.choice) }

func (g *Generator) coverTriples(call Call) {
	k := slices.Index(Kinds, call.Kind)
	masked := masking(g.masks[k], call.Choices)
	g.triples[k] = slices.DeleteFunc(g.triples[k], func(t triple) bool {
		isOutside := func(p int) bool { return p != int(t[0].param) && p != int(t[1].param) && p != int(t[2].param) }
		return call.has(t[0]) && call.has(t[1]) && call.has(t[2]) && !slices.ContainsFunc(masked, isOutside)
	})
}

func (g *Generator) cover(script Script) {
	first := map[value]int{} // positions in the script, from 1
	last := map[value]int{}
	for i, call := range script {
		g.coverTriples(call)
		for p, choice := range call.Choices {
			v := value{uint8(slices.Index(Kinds, call.Kind)), uint8(p), uint8(choice)}
			if first[v] == 0 {
				first[v] = i + 1
			}
			last[v] = i + 1
		}
	}
	g.pairs = slices.DeleteFunc(g.pairs, func(p pair) bool { return first[p[0]] > 0 && first[p[0]] < last[p[1]] })
}
