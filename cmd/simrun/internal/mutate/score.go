package mutate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
	"github.com/fencepost-sim/fencepost/explore/trials"
	"github.com/fencepost-sim/fencepost/properties"
)

// Score is what came of all mistakes.
type Score struct {
	Found      int     `json:"found"`
	ByTests    int     `json:"byTests"` // of those found: no simulated run has noticed them
	Tried      int     `json:"tried"`
	Percent    float64 `json:"percent"`
	Median     float64 `json:"medianSeconds"` // until one was found
	Equivalent int     `json:"equivalent"`    // listed as such, and not tried
	Unbuilt    int     `json:"unbuilt"`       // refused by the compiler or go vet
	// runs that fail without a mistake, and were left out
	Failing     []string `json:"failing,omitempty"`
	Interrupted bool     `json:"interrupted,omitempty"`
	// Kills splits Found by what killed the mutant.
	Kills    map[killer]int `json:"kills"`
	Mistakes []tried        `json:"mistakes"`
}

// tried is a mistake, and what became of it.
type tried struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	File string `json:"file"`
	Line int    `json:"line"`
	trials.Result
	Tests    int    `json:"tests,omitempty"` // that were asked after the simulated runs
	ByTests  bool   `json:"byTests,omitempty"`
	KilledBy killer `json:"killedBy,omitempty"`
}

type killer string

const (
	byInvariant killer = "invariant"
	bySimulated killer = "simulation" // an unexpected outcome, a crash or a hang
	byTest      killer = "test"
	byGolden    killer = "golden" // notices a change without judging it
)

func (t *tried) killer() killer {
	violated := func(p properties.Property) bool { return strings.HasPrefix(t.Found, p.ID+" ") }
	switch {
	case t.Found == goldenDiffers:
		return byGolden
	case t.ByTests:
		return byTest
	case slices.ContainsFunc(properties.Everything(), violated):
		return byInvariant
	}
	return bySimulated
}

// add takes in what became of a mistake. If simulated runs have not noticed it, and now its tests
// have been asked, that counts from the beginning.
func (s *Score) add(one tried) {
	at := slices.IndexFunc(s.Mistakes, func(known tried) bool { return known.Name == one.Name })
	if at < 0 {
		s.Mistakes = append(s.Mistakes, one)
		return
	}
	known := &s.Mistakes[at]
	known.Seconds += one.Seconds
	known.Tests = one.Trials
	if one.Found != "" {
		known.Found, known.By, known.ByTests = one.Found, one.By, one.ByTests
	}
}

// refuse takes the mutants that could not be built out of the score. That includes survivors of the
// simulation that "go test" refuses because it runs "go vet".
func (s *Score) refuse(all, built []operators.Mistake) {
	for _, one := range all {
		if !slices.ContainsFunc(built, func(m operators.Mistake) bool { return m.Name == one.Name }) {
			s.Mistakes = slices.DeleteFunc(s.Mistakes, func(t tried) bool { return t.Name == one.Name })
			s.Unbuilt++
		}
	}
}

func (s *Score) sum() {
	var times []float64
	s.Kills = map[killer]int{byInvariant: 0, bySimulated: 0, byTest: 0, byGolden: 0}
	for i, one := range s.Mistakes {
		if one.Found != "" {
			s.Mistakes[i].KilledBy = one.killer()
			s.Kills[one.killer()]++
			times = append(times, one.Seconds)
			if one.ByTests {
				s.ByTests++
			}
		}
	}
	slices.Sort(times)
	s.Found, s.Tried = len(times), len(s.Mistakes)
	if s.Found > 0 {
		s.Percent, s.Median = 100*float64(s.Found)/float64(s.Tried), times[len(times)/2]
	}
}

// fates are why a mistake survives, as far as a machine can tell.
var fates = []struct {
	title string
	is    func(trials.Result) bool
}{
	{"Survived, not covered:", func(r trials.Result) bool { return r.Reached == 0 }},
	{"Survived, covered, with no visible change:", func(r trials.Result) bool { return r.Reached > 0 && r.Changed == "" }},
	{"Survived, although behaviour changed:", func(r trials.Result) bool { return r.Changed != "" }},
}

func (s *Score) String() string {
	var b strings.Builder
	for _, fate := range fates {
		title := fate.title + "\n"
		for _, one := range s.Mistakes {
			if one.Found != "" || !fate.is(one.Result) {
				continue
			}
			fmt.Fprintf(&b, "%s  %s:%d  %s%s\n", title, one.File, one.Line, one.Name, about(one.Result))
			title = ""
		}
		if title == "" {
			b.WriteString("\n")
		}
	}
	fmt.Fprintf(&b, "%d of %d mutants killed, %.1f %%", s.Found, s.Tried, s.Percent)
	if s.Found > 0 {
		fmt.Fprintf(&b, "; half of them within %.2f s", s.Median)
		fmt.Fprintf(&b, "\n%6d by invariants", s.Kills[byInvariant])
		fmt.Fprintf(&b, "\n%6d by other failures of simulated runs", s.Kills[bySimulated])
		fmt.Fprintf(&b, "\n%6d by tests", s.Kills[byTest])
		fmt.Fprintf(&b, "\n%6d only by golden files", s.Kills[byGolden])
	}
	b.WriteString("\n")
	for _, left := range []struct {
		count int
		why   string
	}{{s.Equivalent, "listed as equivalent"}, {s.Unbuilt, "refused by the compiler or go vet"}} {
		if left.count > 0 {
			fmt.Fprintf(&b, "%d more are not counted: %s\n", left.count, left.why)
		}
	}
	if n := len(s.Failing); n > 0 {
		fmt.Fprintf(&b, "FAIL  %d runs or tests fail without a mutant, and were left out; the first: %s\n", n, s.Failing[0])
	}
	if s.Interrupted {
		b.WriteString("it was interrupted, and has not tried all\n")
	}
	return b.String()
}

// about says more of a survivor.
func about(r trials.Result) string {
	changed := ""
	if r.Changed != "" {
		changed = ", as in " + r.Changed
	}
	return cmp.Or(map[bool]string{true: fmt.Sprintf(" (%d of %d runs%s)", r.Trials, r.Reached, changed)}[r.Cut], strings.Replace(changed, ", as in", "; as in", 1))
}
