package runner

// Which failures of a search are news: those that the user does not accept, and that are no way of
// breaking an invariant which the search has met already.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Known is a finding that the user accepts. simtest.Finding documents its fields. An entry without
// an Invariant is from the file of a stressed test, and stands for any.
type Known struct {
	Invariant, Message             string
	Fault                          faults.Kind
	Process, Point                 string
	Reason, Subject, Site, Replica string
	Window                         string
}

// NeedsFault reports whether the entry accepts only failures that need certain faults.
func (k Known) NeedsFault() bool {
	return k.Fault != "" || k.Process != "" || k.Point != "" || k.Replica != "" || k.Window != ""
}

// Describes reports whether the entry fits a violation, whatever has led to that.
func (k Known) Describes(v finding.Violation) bool {
	if k.Invariant == "" {
		return k.isPartOf(v) || (strings.Contains(k.Message, ".go") && k.isPartOf(atHelper(v)))
	}
	sameInvariant := k.Invariant == v.Property || k.Invariant == v.PlainName()
	sameSite := k.Site == "" || k.Site == v.Site
	sameSubject := k.Subject == "" || k.Subject == v.Subject || k.Subject == finding.Pattern(v.Subject)
	sameWindow := k.Window == "" || (v.First != finding.Effect{} && v.Window.MayBe(finding.Window(k.Window)))
	sameText := finding.Mentions(v.What, k.Message)
	return sameInvariant && sameSite && sameSubject && sameWindow && sameText
}

func (k Known) isPartOf(v finding.Violation) bool {
	return finding.Mentions(v.Headline()+"\n"+v.What, k.Message)
}

// atHelper returns an assertion as it is reported if nothing calls t.Helper.
func atHelper(v finding.Violation) finding.Violation {
	if lines := v.Callers(); v.Assertion && len(lines) > 0 {
		v.Site = lines[0].String()
	}
	return v
}

// Names reports whether a fault is one of those that the entry names.
func (k Known) Names(fault faults.Fault, roles Roles) bool {
	prefix, wildcard := strings.CutSuffix(k.Point, "*")
	samePoint := k.Point == "" || k.Point == fault.Point || (wildcard && strings.HasPrefix(fault.Point, prefix))
	sameKind := k.Fault == "" || k.Fault == fault.Kind
	sameProcess := k.Process == "" || k.Process == fault.Process
	sameRole := k.Replica == "" || roles.Of(k.Replica) == roles.Of(fault.Process)
	return samePoint && sameKind && sameProcess && sameRole
}

// Roles maps each process to the first of its replicas: those that run the same code.
type Roles map[string]string

// Of returns the role of a process. One that is not listed, such as a server, is its own.
func (r Roles) Of(process string) string {
	if role, ok := r[process]; ok {
		return role
	}
	return process
}

// In returns the roles whose faults have fired in a run, sorted.
func (r Roles) In(outcome *finding.Outcome) []string {
	roles := []string{}
	for _, fault := range fired(outcome) {
		roles = append(roles, r.Of(fault.Process))
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

func fired(outcome *finding.Outcome) []faults.Fault {
	return slices.DeleteFunc(slices.Clone(outcome.Plan.Faults), func(f faults.Fault) bool {
		return slices.Contains(outcome.Unstruck, f)
	})
}

// Filter finds out which faults a failure needs, by running its plan without them.
type Filter struct {
	Accept []Known
	Roles  Roles
	// Rerun returns the failures of another plan, with the name and the seed of a failure.
	Rerun func(of finding.Failure, plan faults.Plan) ([]finding.Failure, error)
}

// Entry returns the index of the first entry that may cover a failure, or -1.
func (f Filter) Entry(failure finding.Failure) int {
	return slices.IndexFunc(f.Accept, func(k Known) bool {
		names := func(fault faults.Fault) bool { return k.Names(fault, f.Roles) }
		return k.Describes(failure.Violation) && (!k.NeedsFault() || slices.ContainsFunc(fired(failure.Outcome), names))
	})
}

// without returns a failure that isSame selects, of the plan without the faults that an entry
// names. It returns nil if there is none.
func (f Filter) without(failure finding.Failure, entry Known, isSame func(finding.Violation) bool) (*finding.Failure, error) {
	plan := failure.Outcome.Plan
	plan.Faults = slices.DeleteFunc(slices.Clone(plan.Faults), func(fault faults.Fault) bool { return entry.Names(fault, f.Roles) })
	if IsFaultFree(plan) {
		return nil, nil // the search has begun with that run
	}
	failures, err := f.Rerun(failure, plan)
	for i := range failures {
		if isSame(failures[i].Violation) {
			return &failures[i], nil
		}
	}
	return nil, err
}

// IsFaultFree reports whether a plan is that of the first run of a search.
func IsFaultFree(plan faults.Plan) bool {
	return plan.Size() == 0 && plan.Schedule == "" && plan.Workload == nil && plan.Goroutines == nil
}

// Unaccepted returns the failures of one run that no entry covers. Each may be of another run than
// the given one: of its plan without the accepted faults. covered has the others, by their entries.
func (f Filter) Unaccepted(failures []finding.Failure) (rest []finding.Failure, covered map[int][]finding.Violation, err error) {
	covered = map[int][]finding.Violation{}
	for _, failure := range failures {
		sameInvariant := func(v finding.Violation) bool { return v.Property == failure.Violation.Property }
		entry := f.Entry(failure)
		for entry >= 0 && f.Accept[entry].NeedsFault() {
			other, err := f.without(failure, f.Accept[entry], sameInvariant)
			if err != nil {
				return nil, nil, err
			}
			if other == nil {
				break
			}
			failure = *other
			entry = f.Entry(failure)
		}
		if entry < 0 {
			rest = append(rest, failure)
		} else {
			covered[entry] = append(covered[entry], failure.Violation)
		}
	}
	return rest, covered, nil
}

// AddNews adds a failure to the known ones, unless it is one of them, and reports whether the list
// has grown.
//
// A panic or a deadlock is identified by its line. The check of an invariant says nothing about
// where the bug is: a job may be lost by its producer, or by its worker. Such failures are the same
// only if they also need faults in the same roles.
func (f Filter) AddNews(known []finding.Failure, failure finding.Failure) (_ []finding.Failure, grown bool, err error) {
	isSame := func(other finding.Failure) bool { return other.Violation.SameFinding(failure.Violation) }
	if v := failure.Violation; v.InCode || v.Lock != "" || v.Property == finding.NoRace {
		if slices.ContainsFunc(known, isSame) {
			return known, false, nil
		}
		return append(known, failure), true, nil
	}
	// explains holds if a known failure needs no role that the new one lacks.
	explains := func(other finding.Failure) bool { return isSame(other) && isSubset(other.Roles(), failure.Roles()) }
	failure.SetRoles(f.Roles.In(failure.Outcome))
	// A window is reached by many plans, and shrinking moves no fault. A single one shows it best.
	isLonger := func(other finding.Failure) bool {
		return explains(other) && !other.Shrunk && other.Violation.Window != "" && len(other.Outcome.Plan.Faults) > 1
	}
	if i := slices.IndexFunc(known, isLonger); i >= 0 && len(failure.Outcome.Plan.Faults) == 1 {
		known[i] = failure
		return known, false, nil
	}
	needsNoFault := func(other finding.Failure) bool { return isSame(other) && len(other.Roles()) == 0 }
	if slices.ContainsFunc(known, needsNoFault) || (len(failure.Roles()) == 1 && slices.ContainsFunc(known, explains)) {
		return known, false, nil
	}
	failure, err = f.withFewestRoles(failure, known)
	if err != nil || slices.ContainsFunc(known, explains) {
		return known, false, err
	}
	simplifies := func(other finding.Failure) bool { return isSame(other) && isSubset(failure.Roles(), other.Roles()) }
	if i := slices.IndexFunc(known, simplifies); i >= 0 {
		known[i] = failure
		return known, false, nil
	}
	return append(known, failure), true, nil
}

// withFewestRoles drops the faults of each role that a failure does not need. It begins with the
// roles of known failures, which would otherwise hide another way.
func (f Filter) withFewestRoles(failure finding.Failure, known []finding.Failure) (finding.Failure, error) {
	isKnown := func(role string) bool {
		return slices.ContainsFunc(known, func(other finding.Failure) bool {
			return other.Violation.SameFinding(failure.Violation) && slices.Contains(other.Roles(), role)
		})
	}
	knownRoles := slices.DeleteFunc(slices.Clone(failure.Roles()), func(role string) bool { return !isKnown(role) })
	otherRoles := slices.DeleteFunc(slices.Clone(failure.Roles()), isKnown)
	for _, role := range slices.Concat(knownRoles, otherRoles) {
		fewer, err := f.without(failure, Known{Replica: role}, failure.Violation.SameFinding)
		if err != nil {
			return failure, err
		}
		isAlone := func(other finding.Failure) bool {
			return other.Violation.SameFinding(failure.Violation) && slices.Equal(other.Roles(), []string{role})
		}
		switch {
		case fewer != nil && f.Entry(*fewer) < 0:
			failure = *fewer
			failure.SetRoles(f.Roles.In(failure.Outcome))
		case slices.ContainsFunc(known, isAlone):
			return failure, nil // it needs the role of a known way, so it is that way
		}
	}
	return failure, nil
}

func isSubset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(one string) bool { return !slices.Contains(all, one) })
}
