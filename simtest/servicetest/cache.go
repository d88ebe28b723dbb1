package servicetest

// A cache may lose its keys at any time, so no answer may depend on it.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// cacheReference is what the client is told while the caches work.
type cacheReference struct {
	form    *outcome.Form
	replies []*outcome.Snapshot
}

// cacheKeys returns nil if the Service has no Caches.
func (s Service) cacheKeys() *regexp.Regexp {
	if len(s.Caches) == 0 {
		return nil
	}
	var patterns []string
	for _, name := range s.Caches {
		patterns = append(patterns, outcome.Glob(name))
	}
	return regexp.MustCompile("(?s)^(" + strings.Join(patterns, "|") + ")$")
}

// withoutCaches leaves out the keys of Service.Caches.
func (d *serviceDriver) withoutCaches(records []state.Record) []state.Record {
	return slices.DeleteFunc(records, func(r state.Record) bool {
		return d.caches != nil && r.Kind == state.Element && d.caches.MatchString(r.Get(state.KeyField))
	})
}

func (d *serviceDriver) evictCaches() {
	for _, store := range d.stores() {
		if store.Evict != nil {
			store.Evict(d.caches.MatchString)
		}
	}
}

func (d *serviceDriver) noteReply(request string, answer history.Reply) {
	if d.caches == nil || answer.Status == 0 {
		return
	}
	record := state.New(state.Message, request)
	record.Set("id", strconv.Itoa(len(d.replies)+1))
	record.Set("status", strconv.Itoa(answer.Status))
	record.Set("body", answer.Body)
	d.replies = append(d.replies, record)
}

func (a *application) learnCache(r *references, service Service, play crashtable.Player) error {
	if len(service.Caches) == 0 {
		return nil
	}
	probes, err := a.probeAll(service.coldScript(len(a.outline.steps)), allVariations(service.roles()), play)
	if err != nil || len(probes) == 0 {
		return err
	}
	samples := samplesOf(probes)
	for i, p := range probes {
		samples[i].Records = p.replies
	}
	form, learned := outcome.Learn([][]outcome.Sample{samples}, nil)
	r.cache = cacheReference{form, learned[0].Ends}
	return nil
}

// staleAnswers returns the requests whose answers differ from those with the caches.
func (d *serviceDriver) staleAnswers() (o outcome.Outcome) {
	warm, listing := d.references.cache, d.listing
	if !d.script.isCold || warm.form == nil {
		return nil
	}
	listing.Records = d.replies
	for _, replies := range warm.replies {
		o = warm.form.Compare(nil, replies, warm.form.Apply(listing))
		if len(o) == 0 {
			return nil
		}
	}
	for i, found := range o {
		o[i] = outcome.Difference{Class: outcome.Changed, Line: found.Source + " gets another answer without the cache", Diff: found.Diff}
	}
	return outcome.Of(o...)
}
