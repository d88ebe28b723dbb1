package check

// What a provider's view of the calls adds to their comparison: why a repeat has had an effect, a
// key that was refused, and a key that different jobs share.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// relationOf returns the last call with a name and one of the matches, of which it prefers the
// earlier. Without any, the match is New.
func relationOf(data history.Data, name string, matches ...outbound.Match) outbound.Relation {
	for _, match := range matches {
		for _, r := range slices.Backward(data.Relations) {
			if r.Match == match && r.Name() == name {
				return r
			}
		}
	}
	return outbound.Relation{}
}

// causeOfRepeat says why a doubled call was not taken for a repeat.
func causeOfRepeat(data history.Data, name string) outbound.Relation {
	return relationOf(data, name, outbound.ExpiredKey, outbound.OtherContent, outbound.FreshKey)
}

// withCauses adds that to each doubled call. The comparison leaves out times and IDs, which are
// just what a provider stumbles over.
func withCauses(harms []harm, data history.Data) []harm {
	for i := range harms {
		h := &harms[i]
		switch r := causeOfRepeat(data, h.subject); {
		case h.kind != Doubled && isReverted(data, h.subject):
			h.line += "; a retry has repeated an earlier request, which has set its resource back"
		case h.kind != Doubled:
		case r.Match == outbound.ExpiredKey:
			h.line += fmt.Sprintf(" with the same key after %v, but its provider remembers a key for only %s",
				r.Call.At.Sub(r.Earlier.At).Round(time.Second), InWords(r.Call.KeyWindow()))
		case r.Match == outbound.OtherContent:
			h.addDifference(r)
		}
	}
	return harms
}

// isReverted reports whether a call has set a resource back that calls of a name write.
func isReverted(data history.Data, name string) bool {
	_, resource, _ := strings.Cut(name, " ")
	return slices.ContainsFunc(reverted(data), func(call string) bool { return strings.HasSuffix(call, " "+resource) })
}

// reverted names the calls that have set their resource back to an earlier state.
func reverted(data history.Data) (names []string) {
	for _, r := range data.Relations {
		if r.Match == outbound.Reverts {
			names = append(names, r.Name())
		}
	}
	return names
}

// InWords spells out whole hours and minutes.
func InWords(window time.Duration) string {
	switch {
	case window > time.Hour && window%time.Hour == 0:
		return fmt.Sprintf("%.0f hours", window.Hours())
	case window > time.Minute && window%time.Minute == 0:
		return fmt.Sprintf("%.0f minutes", window.Minutes())
	}
	return window.String()
}

func (h *harm) addDifference(r outbound.Relation) {
	const maxFields = 3
	fields, diff := r.Difference()
	if fields = slices.DeleteFunc(fields, func(field string) bool { return field == "" }); len(fields) > 0 {
		h.line += "; the two differ in " + strings.Join(fields[:min(len(fields), maxFields)], ", ")
	}
	if len(diff) > 0 {
		h.diff = diff[:min(len(diff), 2*maxFields)]
	}
}

// refusals has a harm for each kind of call that its provider has refused because of its key.
func refusals(data history.Data) (harms []harm) {
	for _, r := range data.Relations {
		name := r.Name()
		if r.Match != outbound.ReusedKey || slices.ContainsFunc(harms, func(h harm) bool { return h.subject == name }) {
			continue
		}
		h := harm{kind: Changed, source: name, subject: name}
		h.line = name + " is refused, since an earlier call had its idempotency key, with another path or body"
		h.addDifference(r)
		harms = append(harms, h)
	}
	return harms
}

// harmsOfRefusal takes a run in which a key was refused. Its job then fails in every attempt, and
// all that follows from that has the same fix. What remains is an effect that the retry had doubled
// before.
func harmsOfRefusal(run *history.Run, q *queue.Description, harms []harm) []harm {
	before := run.Trace[:run.Trace.FirstRefusal()]
	retry := before[max(0, before.FirstFault()):]
	return append(refusals(run.Data), slices.DeleteFunc(harms, func(h harm) bool {
		isCause := func(s history.Step) bool {
			return s.Changes && (s.Name == h.source || slices.Contains(s.Sources(), h.source))
		}
		return h.kind != Doubled || q.Has(h.source) || !slices.ContainsFunc(retry, isCause)
	})...)
}

// needSuccess has an observer's checks that a job cannot pass once its call is refused.
var needSuccess = []string{"I1", "recovery in time", "as in the simulation"}

// assumptionsOf lists what the runs take for granted of the providers.
func assumptionsOf(all []Row) (sentences []string) {
	var hosts, calls []string
	for _, row := range all {
		calls = append(calls, reverted(row.Run.Data)...)
		for _, r := range row.Run.Data.Relations {
			if r.Match == outbound.SameKey {
				hosts = append(hosts, state.HostOf(r.Name())+" (for a retry within "+InWords(r.Call.KeyWindow())+")")
			}
		}
	}
	list := func(names []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
	}
	if len(hosts) > 0 {
		sentences = append(sentences, "It rests on these hosts honouring idempotency keys: "+list(hosts)+
			". If one forgets sooner, give --idempotency-window")
	}
	if len(calls) > 0 {
		sentences = append(sentences, "It rests on no harm coming from these calls, by which a retry sets a resource back for a while: "+list(calls))
	}
	return sentences
}

// sharedKeys takes two runs without faults, of one job and of several. It names the calls that were
// dropped because another job had used their key: fewer have had an effect than there are jobs, and
// more were dropped than a single job drops of its own.
func sharedKeys(one, several history.Data) (names []string) {
	count := func(data history.Data) (effects, dropped map[string]int) {
		effects, dropped = map[string]int{}, map[string]int{}
		for _, r := range data.Relations {
			if r.Match.HasEffect() {
				effects[r.Name()]++
			} else if r.Match == outbound.SameKey {
				dropped[r.Name()]++
			}
		}
		return effects, dropped
	}
	usualEffects, usualDropped := count(one)
	effects, dropped := count(several)
	for _, name := range slices.Sorted(maps.Keys(dropped)) {
		if dropped[name] > usualDropped[name] && effects[name] < rows.Batch*usualEffects[name] {
			names = append(names, name)
		}
	}
	return names
}
