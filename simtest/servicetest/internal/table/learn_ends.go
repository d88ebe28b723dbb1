package table

// The scenes that end after one step. Their references end there too, and wait as long, so that a
// periodic cleanup is no loss.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/outline"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// listEnds gives only a flow a last try. A sender of Requests retries until it is accepted, unless
// it sends once, and then every run judges its failed tries.
func (l *learner) listEnds(survey *observed.Observation) (entries []rows.Entry) {
	if l.usual() == nil {
		return nil
	}
	l.inOrder = l.orders[0].probes
	mayGiveUp := l.test.App.Flow != nil && !l.test.App.SendsOnce
	mayDelete := func(c observed.Call) bool { return c.Verb != "insert" && c.Verb != "update" }
	for _, step := range l.workload.Outline.Steps {
		if !step.Answer.IsAccepted {
			continue
		}
		if rewrites := step.Rewrites(survey); mayGiveUp && (len(rewrites) > 0 || l.mayDangle(step, survey)) {
			entries = append(entries, l.addEnd(l.workload.LastTry(step, slices.ContainsFunc(rewrites, mayDelete))))
		}
		if step.WritesPlainFiles() {
			entries = append(entries, l.addEnd(l.workload.PowerLoss(step)))
		}
	}
	return entries
}

// mayDangle reports whether a step writes both a record and what that refers to, and not at once.
func (l *learner) mayDangle(step outline.Step, survey *observed.Observation) bool {
	commits := slices.DeleteFunc(slices.Clone(step.Handling), func(c observed.Call) bool {
		return c.IsToHost() || !(c.Changes || (c.MayWrite && c.Backend.Is(faultspec.Keys)))
	})
	if len(commits) < 2 && !step.WritesPlainFiles() {
		return false
	}
	writes := func(source string) bool {
		if strings.HasPrefix(source, state.FilePrefix) {
			return step.WritesPlainFiles()
		}
		return slices.ContainsFunc(step.Handling, func(c observed.Call) bool { return c.MayWrite && state.IsTarget(source, c.Target) })
	}
	links := l.Library.Form.Links(survey.Between[step.Place.Step], survey.After(step.Place.Step))
	return slices.ContainsFunc(links, func(link outcome.Link) bool {
		from, to := link.Sources()
		return writes(from) && writes(to)
	})
}

func (l *learner) addEnd(e rows.Entry) rows.Entry {
	l.further[e.Listed.Name] = &furtherRace{
		entries: func() []rows.Entry { return []rows.Entry{e} },
		learn:   func(l *learner, own *furtherRace) error { return l.learnEnd(own, e) },
	}
	return e
}

func (l *learner) learnEnd(own *furtherRace, e rows.Entry) (err error) {
	ordersOf := func(variations []variation) ([]order, error) { return l.endsOf(e, variations) }
	l.orders, err = ordersOf(l.toleratedVariations()[:1])
	if err != nil {
		return err
	}
	err = l.fillLibrary(own, ordersOf)
	if own.prepared.IsUnplayable {
		own.prepared.Omitted = ""
		l.note("not checked: " + e.Listed.Routes[0] + " " + e.Listed.Windows[0] + ", since a run that ends at this step fails without any fault")
	}
	return err
}

// endsOf returns none if any is missing.
func (l *learner) endsOf(e rows.Entry, variations []variation) (all []order, err error) {
	steps := e.Actions.Steps()
	for fewer, id := range []scene.ID{e.References.AnyOf, e.References.Before} {
		if id == "" {
			continue
		}
		probes, err := l.probeAll(l.workload.UpTo(steps-fewer), variations)
		if err != nil || len(probes) == 0 {
			return nil, err
		}
		all = append(all, orderOf(id, probes))
	}
	return all, nil
}
