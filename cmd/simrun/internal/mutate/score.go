package mutate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/properties"
)

// Score is the result of mutation testing. The JSON names are released.
type Score struct {
	Found      int     `json:"found"`
	ByTests    int     `json:"byTests"` // killed by tests after surviving the simulation
	Tried      int     `json:"tried"`
	Percent    float64 `json:"percent"`
	Median     float64 `json:"medianSeconds"` // time to kill
	Equivalent int     `json:"equivalent"`    // listed as such, and not tried
	Unbuilt    int     `json:"unbuilt"`       // refused by the compiler or go vet
	// runs that fail without a mutant, and were left out
	Failing     []string `json:"failing,omitempty"`
	Interrupted bool     `json:"interrupted,omitempty"`
	// Kills splits Found by what killed the mutant.
	Kills   map[killer]int `json:"kills"`
	Mutants []mutantResult `json:"mistakes"`
}

// mutantResult is the result of one mutant.
type mutantResult struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	File string `json:"file"`
	Line int    `json:"line"`
	trials.Result
	Tests    int    `json:"tests,omitempty"` // that ran after the simulated runs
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

func (t *mutantResult) killer() killer {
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

// add records a result. The result of tests is merged into that of the simulation.
func (s *Score) add(one mutantResult) {
	at := slices.IndexFunc(s.Mutants, func(known mutantResult) bool { return known.Name == one.Name })
	if at < 0 {
		s.Mutants = append(s.Mutants, one)
		return
	}
	known := &s.Mutants[at]
	known.Seconds += one.Seconds
	known.Tests = one.Trials
	if one.Found != "" {
		known.Found, known.By, known.ByTests = one.Found, one.By, one.ByTests
	}
}

// dropUnbuilt removes the mutants that could not be built from the score. That includes survivors
// of the simulation that "go test" rejects because it runs "go vet".
func (s *Score) dropUnbuilt(all, built []operators.Mutant) {
	for _, one := range all {
		if !slices.ContainsFunc(built, func(m operators.Mutant) bool { return m.Name == one.Name }) {
			s.Mutants = slices.DeleteFunc(s.Mutants, func(t mutantResult) bool { return t.Name == one.Name })
			s.Unbuilt++
		}
	}
}

func (s *Score) sum() {
	var times []float64
	s.Kills = map[killer]int{byInvariant: 0, bySimulated: 0, byTest: 0, byGolden: 0}
	for i, one := range s.Mutants {
		if one.Found != "" {
			s.Mutants[i].KilledBy = one.killer()
			s.Kills[one.killer()]++
			times = append(times, one.Seconds)
			if one.ByTests {
				s.ByTests++
			}
		}
	}
	slices.Sort(times)
	s.Found, s.Tried = len(times), len(s.Mutants)
	if s.Found > 0 {
		s.Percent, s.Median = 100*float64(s.Found)/float64(s.Tried), times[len(times)/2]
	}
}

// survivorClasses classifies the survivors.
var survivorClasses = []struct {
	title string
	is    func(trials.Result) bool
}{
	{"Survived, not covered:", func(r trials.Result) bool { return r.Reached == 0 }},
	{"Survived, covered, with no visible change:", func(r trials.Result) bool { return r.Reached > 0 && r.Changed == "" }},
	{"Survived, although behaviour changed:", func(r trials.Result) bool { return r.Changed != "" }},
}

func (s *Score) String() string {
	var b strings.Builder
	for _, fate := range survivorClasses {
		title := fate.title + "\n"
		for _, one := range s.Mutants {
			if one.Found != "" || !fate.is(one.Result) {
				continue
			}
			fmt.Fprintf(&b, "%s  %s:%d  %s%s\n", title, one.File, one.Line, one.Name, survivorDetails(one.Result))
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

// survivorDetails says how many runs a survivor got, and which one changed.
func survivorDetails(r trials.Result) string {
	switch {
	case r.Cut && r.Changed != "":
		return fmt.Sprintf(" (%d of %d runs, as in %s)", r.Trials, r.Reached, r.Changed)
	case r.Cut:
		return fmt.Sprintf(" (%d of %d runs)", r.Trials, r.Reached)
	case r.Changed != "":
		return "; as in " + r.Changed
	}
	return ""
}
