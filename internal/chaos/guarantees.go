package chaos

// The lines of a service's result that sum up the three guarantees.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/reports"
)

// guarantee is one line of a service's result.
type guarantee struct {
	title string
	// keys has its checks, and the protocol's invariants that state it.
	keys []string
	// rows must each have checked it in a foreign queue, and protocolRows in the protocol.
	rows, protocolRows []string
}

var guarantees = []guarantee{
	{
		title: "Convergence", keys: []string{check.Convergence, "I1", "I2", "recovery in time"},
		rows:         []string{rows.CrashBeforeHandler, rows.CrashAfterSideEffect, rows.DatabaseError},
		protocolRows: []string{rows.CrashBeforeHandler, rows.CrashAfterSideEffect, rows.DatabaseError},
	},
	{
		title: "Fencing", keys: []string{check.Fencing, "I3"},
		rows: []string{rows.HeartbeatStall}, protocolRows: []string{rows.HeartbeatStall},
	},
	{
		title: "One next attempt", keys: []string{check.NextAttempt, "I6"},
		rows:         []string{rows.CrashDuringHandler, rows.HandlerError},
		protocolRows: []string{rows.CrashBeforeHandler, rows.CrashAfterError},
	},
}

func (g *guarantee) isCheckedBy(c reports.Check) bool {
	return slices.Contains(g.keys, keyOf(&c))
}

// verdict says that the guarantee holds, is broken, or was not checked.
func (g *guarantee) verdict(all []*Report, isForeign bool) (line string, isChecked bool) {
	for _, known := range []bool{false, true} {
		for _, r := range all {
			checks, remark := r.Result.Checks, "BROKEN"
			if known {
				checks = r.accepted
				remark = "broken, and known"
			}
			i := slices.IndexFunc(checks, func(c reports.Check) bool { return g.isCheckedBy(c) && check.IsViolated(c) })
			if i >= 0 {
				return fmt.Sprintf("%s: %s, in %s: %s", g.title, remark, r.window, checks[i].Violations[0].What), true
			}
		}
	}
	needed := g.protocolRows
	if isForeign {
		needed = g.rows
	}
	hasPassed := func(r *Report) bool {
		return slices.ContainsFunc(r.Result.Checks, func(c reports.Check) bool { return g.isCheckedBy(c) && !c.Vacuous() })
	}
	open := g.title + ": not checked"
	if slices.ContainsFunc(all, func(r *Report) bool { return r.Result.Skipped == "" && hasPassed(r) }) {
		open = g.title + ": checked only in part"
	}
	var counts, leftOut []string
	for _, row := range needed {
		i := slices.IndexFunc(all, func(r *Report) bool { return r.window == row })
		why := ""
		switch {
		case i < 0:
			leftOut = append(leftOut, row)
			continue
		case all[i].Result.Skipped != "":
			why = strings.TrimPrefix(strings.TrimPrefix(all[i].Result.Skipped, notCheckedPrefix), inconclusivePrefix)
		case isForeign && all[i].life.Attempts == 0 && g.keys[0] != check.Convergence:
			why = "the number of handlers that start varies even without a fault"
		case !hasPassed(all[i]) && all[i].isAtMostOnce && g.keys[0] == check.NextAttempt:
			return g.title + ": none is due, since the workers deliver at most once", true
		case !hasPassed(all[i]):
			why = "its run leaves the answer open"
		}
		if why != "" {
			return fmt.Sprintf("%s, since it needs %s: %s", open, row, why), false
		}
		counts = append(counts, fmt.Sprintf("%d in %s", all[i].attempts(), row))
	}
	if len(leftOut) > 0 {
		return open + ", since --only leaves out " + strings.Join(leftOut, " and "), false
	}
	if g.keys[0] == check.NextAttempt {
		return fmt.Sprintf("%s: holds; the attempts were %s", g.title, strings.Join(counts, " and ")), true
	}
	return g.title + ": holds", true
}
