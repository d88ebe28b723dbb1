package chaos

// What a provider's view of the calls adds to their comparison: why a repeat has had an effect, a
// key that was refused, and a key that different jobs share.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/reports"
)

// relationOf returns the last call with a name and one of the matches, of which it prefers the
// earlier. Without any, the match is New.
func relationOf(data player.Data, name string, matches ...outbound.Match) outbound.Relation {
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
func causeOfRepeat(data player.Data, name string) outbound.Relation {
	return relationOf(data, name, outbound.ExpiredKey, outbound.OtherContent, outbound.FreshKey)
}

// withCauses adds that to each doubled call. The comparison leaves out times and IDs, which are
// just what a provider stumbles over.
func withCauses(harms []harm, data player.Data) []harm {
	for i := range harms {
		h := &harms[i]
		switch r := causeOfRepeat(data, h.subject); {
		case h.kind != doubled:
		case r.Match == outbound.ExpiredKey:
			h.line += fmt.Sprintf(" with the same key after %v, but its provider remembers a key for only %s",
				r.Call.At.Sub(r.Earlier.At).Round(time.Second), inWords(r.Call.KeyWindow()))
		case r.Match == outbound.OtherContent:
			h.addDifference(r)
		}
	}
	return harms
}

func inWords(window time.Duration) string {
	if window > time.Hour {
		return fmt.Sprintf("%.0f hours", window.Hours())
	}
	return fmt.Sprintf("%.0f minutes", window.Minutes())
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
func refusals(data player.Data) (harms []harm) {
	for _, r := range data.Relations {
		name := r.Name()
		if r.Match != outbound.ReusedKey || slices.ContainsFunc(harms, func(h harm) bool { return h.subject == name }) {
			continue
		}
		h := harm{kind: changed, source: name, subject: name}
		h.line = name + " is refused, since an earlier call had its idempotency key, with another path or body"
		h.addDifference(r)
		harms = append(harms, h)
	}
	return harms
}

// firstRefusal returns the index of the first such call, or -1.
func firstRefusal(trace player.Trace) int {
	return slices.IndexFunc(trace, func(s player.Step) bool { return s.ReusesKey })
}

// checksOfRefusal judges a round in which a key was refused. Its job then fails in every attempt,
// and all that follows from that has the same fix. What remains is an effect that the retry had
// doubled before, and a write that the queue should have fenced.
func checksOfRefusal(row string, round *player.Round, life *player.Life, harms []harm) []reports.Check {
	before := round.Trace[:firstRefusal(round.Trace)]
	retry := before[max(0, before.FirstFault()):]
	harms = slices.DeleteFunc(harms, func(h harm) bool {
		isCause := func(s player.Step) bool { return s.Changes && (s.Name == h.source || s.Collection == h.source) }
		return h.kind != doubled || slices.Contains(life.Queue, h.source) || !slices.ContainsFunc(retry, isCause)
	})
	checks := dataChecks(append(refusals(round.Data), harms...))
	if row == player.HeartbeatStall && round.Foreign && round.Trace.FirstFault() >= 0 {
		if problem, _ := staleChange(round.Trace, life); problem != "" {
			checks = append(checks, newCheck(fencing, problem))
		}
	}
	return checks
}

// needSuccess has the further checks that a job cannot pass once its call is refused.
var needSuccess = []string{"I1", "recovery in time", "as in the simulation", attemptLimit}

// trustedHosts names those at which a key has made a repeat harmless, with a window that is short.
func trustedHosts(data player.Data) (hosts []string) {
	for _, r := range data.Relations {
		if r.Match != outbound.SameKey {
			continue
		}
		host := state.HostOf(r.Name())
		if window := r.Call.KeyWindow(); window < outbound.UsualKeyWindow {
			host += " (for a retry within " + inWords(window) + ")"
		}
		hosts = append(hosts, host)
	}
	return hosts
}

// severalJobs is the load in which jobs can share a key.
const severalJobs = 3

// sharedKeys takes two runs without faults, of one job and of several. It names the calls that were
// dropped because another job had used their key: fewer have had an effect than there are jobs, and
// more were dropped than a single job drops of its own.
func sharedKeys(one, several player.Data) (names []string) {
	count := func(data player.Data) (effects, dropped map[string]int) {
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
		if dropped[name] > usualDropped[name] && effects[name] < severalJobs*usualEffects[name] {
			names = append(names, name)
		}
	}
	return names
}

// tryKeys runs several jobs without a fault, if a job sends a key. No comparison shows a shared
// key, since the reference has it too. The events of --publish are all equal, so they may share
// one.
func (s *service) tryKeys() (*player.Round, error) {
	hasKey := func(r outbound.Relation) bool { return r.Call.Key != "" }
	if s.plain == nil || s.Service.Publisher == "" || !slices.ContainsFunc(s.plain.Data.Relations, hasKey) {
		return nil, nil
	}
	return s.pool.try(player.Sample(severalJobs, false))
}

// reportKeys adds what that round has shown. A shared key may be meant, as for the customer of
// three orders, so it only limits a pass. One that is refused is a failure.
func (t *Table) reportKeys(service *service, round *player.Round, result *TableReport) {
	if round == nil {
		return
	}
	report := t.rowReport("three jobs without a fault")
	report.Result.Reproduce = t.Again
	report.life = service.life
	report.isSummary = true
	shared := strings.Join(sharedKeys(service.plain.Data, round.Data), ", ")
	switch {
	case firstRefusal(round.Trace) >= 0:
		report.judgeRow(player.Trial{Name: report.window}, round, dataChecks(refusals(round.Data)))
	case shared != "":
		result.doubt = "Different jobs have sent one idempotency key in " + shared + ", so only the first job's call has had an effect"
		report.Result.Skipped = notCheckedPrefix + "whether different jobs are meant to share the key of " + shared +
			". If not, their calls are lost: derive the key from the job's ID. If they are, publish jobs that share nothing"
	default:
		return
	}
	result.Reports = append(result.Reports, report)
}
