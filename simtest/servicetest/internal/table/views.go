package table

import (
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/origin"
)

// An ignored field changes the words of a harm, and can change the name of its bug. So a run that
// no line covers is also judged as it was before the user ignored that field.

// view is what the references show under a shorter list of ignored names.
type view struct {
	ignored *outcome.Ignored
	library *judge.Library
	work    origin.Work
	// further has the *judge.Library that stands for the library of each further race.
	further *sync.Map
}

func (t *Table) earlierViews(survey *observed.Observation, lists []*outcome.Ignored) (all []view) {
	for _, ignored := range lists {
		library := t.Library.Ignoring(ignored, nil)
		all = append(all, view{ignored, library, t.workOf(survey, library, ignored), &sync.Map{}})
	}
	return all
}

func (r *trial) libraryIn(v view) *judge.Library {
	if r.library == &r.Library {
		return v.library
	}
	library, ok := v.further.Load(r.library)
	if !ok {
		library = r.library.Ignoring(v.ignored, v.library.Form)
		v.further.Store(r.library, library)
	}
	return library.(*judge.Library)
}

// reconsider takes a verdict, and the part of a judgement that it is about.
func (r *trial) reconsider(verdict *outcome.Verdict, partOf func(judge.Judgement) []outcome.Outcome) {
	if r.earlier == nil || verdict.Status != outcome.NotApproved {
		return
	}
	run := r.stepsFor(verdict.Outcome)
	ending := r.endingOf(verdict.Outcome)
	// The first run that needs the views makes them, which must not change that run.
	hooks.Runtime.Outside(func() {
		for _, v := range r.earlier() {
			for _, o := range partOf(r.libraryIn(v).Judge(r.seen, r.entry.References, r.control())) {
				r.Approvals.Reconsider(verdict, r.traced(ending.InWordsOf(o), run, v.work))
			}
			if verdict.Status != outcome.NotApproved {
				return
			}
		}
	})
}
