package judge

// A call that tells the world of a write which is then rolled back is wrong in the reference too,
// so no comparison shows it.

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// token matches a word that is too long to occur in two places by chance.
var token = regexp.MustCompile(`[\w-]{12,}`)

// Announced takes a run without faults that has its calls. It finds the outside calls with a
// generated value, such as the token of a link, that only a rolled-back write has had. The answer
// of a host in deciding may be the reason for that rollback, as when a bank declines.
func Announced(run *observed.Observation, deciding []string) (all outcome.Outcome) {
	for _, write := range run.Calls {
		isUndone := write.Writes && write.Rows > 0 && !write.IsDurable && write.Access != nil && write.Target != ""
		step := slices.IndexFunc(run.Sent(), func(s observed.Step) bool { return s.IsDuring(write) })
		if !isUndone || step < 0 {
			continue
		}
		for _, call := range run.State.Records {
			if call.Kind != state.Call || slices.Contains(deciding, state.HostOf(call.Source)) {
				continue
			}
			isOnlyOfWrite := func(word string) bool {
				return state.General(word) != word && carries(write, word) && !isKnown(run, word)
			}
			if slices.ContainsFunc(token.FindAllString(fmt.Sprint(call.Values), -1), isOnlyOfWrite) {
				d := outcome.Announces.Of(run.Sent()[step].Name, write.Target).Because(call.Source + " has a value that no commit has stored")
				var places []string
				for _, line := range write.Lines[:min(3, len(write.Lines))] {
					places = append(places, fmt.Sprintf("%s:%d", path.Base(line.Path), line.Number))
				}
				if len(places) > 0 {
					d = d.Because("the write is at " + strings.Join(places, ", from "))
				}
				all = append(all, d)
			}
		}
	}
	return outcome.Of(all...)
}

// carries also looks for a UUID in binary form.
func carries(c observed.Call, word string) bool {
	binary, err := hex.DecodeString(strings.ReplaceAll(word, "-", ""))
	return bytes.Contains(c.Access.Sent, []byte(word)) || (err == nil && len(binary) == 16 && bytes.Contains(c.Access.Sent, binary))
}

// isKnown reports whether a word is in a request, in a committed write, or in a stored record.
func isKnown(run *observed.Observation, word string) bool {
	isSent := slices.ContainsFunc(run.Steps, func(s observed.Step) bool { return strings.Contains(fmt.Sprint(s.Request), word) })
	isCommitted := slices.ContainsFunc(run.Calls, func(c observed.Call) bool { return c.IsDurable && c.Access != nil && carries(c, word) })
	return isSent || isCommitted || slices.ContainsFunc(slices.Concat(run.Before.Records, run.State.Records), func(r state.Record) bool {
		return r.Kind != state.Call && strings.Contains(fmt.Sprint(r.Values), word)
	})
}
