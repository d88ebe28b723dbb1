package cilog

// The list of a log's failures. What is in doubt stays in the list, and comes last.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// failures is shared by the readers of all packages.
type failures struct{ list []*Failure }

func (p *failures) add(f *Failure) {
	if len(p.list) < maxFailures && !slices.Contains(p.list, f) {
		p.list = append(p.list, f)
	}
}

// retract removes those failures for which the log has no verdict.
func (p *failures) retract(hasPassed func(*Failure) bool) {
	p.list = slices.DeleteFunc(p.list, func(f *Failure) bool { return !f.hasVerdict && hasPassed(f) })
}

// clipped returns a copy of the start of a message.
func clipped(message string) string {
	if len(message) > maxMessage {
		message = strings.TrimSuffix(clip.To(message, maxMessage), "…")
		if end := strings.LastIndexByte(message, ' '); end > 0 {
			message = message[:end] // a part of a path or of a number would match nothing
		}
	}
	return strings.Clone(message)
}

func (f *Failure) add(s Symptom) {
	s.Message = clipped(s.Message)
	s.At.File = strings.Clone(s.At.File)
	if slices.Contains(f.Symptoms, s) {
		return
	}
	if len(f.Symptoms) == maxSymptoms { // a failure is usually among the first or the last messages
		f.Symptoms = slices.Delete(f.Symptoms, maxSymptoms/2, maxSymptoms/2+1)
	}
	f.Symptoms = append(f.Symptoms, s)
}

// ordered merges the failures, and puts the likeliest first.
func (p *failures) ordered() []Failure {
	var all []Failure
	for _, f := range p.list {
		if !p.hasFailedSubtest(f) {
			all = merged(all, p.withParents(f))
		}
	}
	slices.SortStableFunc(all, func(a, b Failure) int { return cmp.Compare(a.rank(), b.rank()) })
	return all
}

// rank is higher for a test that may only have been running when another one failed.
func (f *Failure) rank() int {
	switch {
	case f.isDoubtful:
		return 2
	case len(f.Symptoms) == 0:
		return 1
	}
	return 0
}

func isParent(parent, child *Failure) bool {
	return parent.Package == child.Package && parent.Test != "" && strings.HasPrefix(child.Test, parent.Test+"/")
}

func (p *failures) hasFailedSubtest(f *Failure) bool {
	return slices.ContainsFunc(p.list, func(other *Failure) bool { return isParent(f, other) && other.hasVerdict })
}

// withParents adds the symptoms of a subtest's parents, which run with it. Without -v, a log does
// not tell reliably whose a message is.
func (p *failures) withParents(f *Failure) Failure {
	whole := *f
	whole.Symptoms = slices.Clone(f.Symptoms)
	for _, other := range p.list {
		if isParent(other, f) {
			for _, s := range other.Symptoms {
				whole.add(s)
			}
		}
	}
	return whole
}

// merged adds a failure. A log may repeat one, as in a summary or a second attempt.
func merged(all []Failure, f Failure) []Failure {
	i := slices.IndexFunc(all, func(known Failure) bool {
		samePackage := f.Package == "" || f.Package == "." || known.Package == "" || strings.HasSuffix("/"+known.Package, "/"+f.Package)
		return known.Test == f.Test && samePackage
	})
	if i < 0 {
		return append(all, f)
	}
	for _, s := range f.Symptoms {
		all[i].add(s)
	}
	all[i].Package = cmp.Or(all[i].Package, f.Package)
	all[i].isDoubtful = all[i].isDoubtful && f.isDoubtful
	return all
}
