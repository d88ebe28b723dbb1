package simtest

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/faultspec"
	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Inferring lease durations from a run. A lease is how long a crashed or frozen process can block
// others. Faults must outlast it, and a run must continue until it has expired.

// Durations outside these bounds are not leases, but for instance the timestamp of a request or the
// end of a subscription.
const (
	minLease = 2 * time.Second
	maxLease = time.Hour
)

func implausibleLease(d time.Duration) bool { return d < minLease || d > maxLease }

// leases returns the lease durations that appear in the documents and commands of a run.
func leases(j *journal.Journal) (all []time.Duration) {
	for i := range j.Events {
		switch event := &j.Events[i]; data := event.Data.(type) {
		case *journal.Write:
			all = append(all, documentDurations(data.Document, startTime.Add(event.Time))...)
		case *journal.Command:
			all = append(all, commandDurations(data.Name, startTime.Add(event.Time))...)
			if faultspec.Relayed(data.Point) {
				all = append(all, storeDurations(data.Name)...)
			}
		case *journal.Remark:
			all = append(all, storeDurations(data.Text)...)
		}
	}
	return slices.DeleteFunc(all, implausibleLease)
}

// These match durations in the journal entries of Redis and PostgreSQL.
var (
	relative = regexp.MustCompile(`(?:expires in |= now[+-]|= interval )([0-9][0-9.hms]+)`)
	interval = regexp.MustCompile(`(?i)'([0-9.]+) ?(ms|s|m|h)(?:ec|econd|in|inute|our)?s?'`)
)

func storeDurations(text string) (all []time.Duration) {
	for _, pattern := range []*regexp.Regexp{relative, interval} {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			if d, err := time.ParseDuration(strings.ToLower(strings.Join(match[1:], ""))); err == nil {
				all = append(all, d)
			}
		}
	}
	return all
}

// durationFields matches the names of fields that hold durations.
var durationFields = regexp.MustCompile(`(?i)ttl|lease|timeout|duration|expir|visib`)

// documentDurations returns the durations in a document, and the time until each of its timestamps.
func documentDurations(document bson.D, now time.Time) (all []time.Duration) {
	for _, field := range document {
		switch value := field.Value.(type) {
		case bson.DateTime:
			all = append(all, value.Time().Sub(now))
		case bson.D:
			all = append(all, documentDurations(value, now)...)
		case int32, int64, float64, string:
			text := fmt.Sprint(value)
			if ahead, is := untilUnixTime(text, now); is {
				all = append(all, ahead)
			} else if durationFields.MatchString(field.Key) {
				all = append(all, durationOf(field.Key, text))
			}
		}
	}
	return all
}

// untilUnixTime returns the time until a Unix timestamp of any unit. It accepts only timestamps
// within a day of now, which other numbers rarely are.
func untilUnixTime(number string, now time.Time) (ahead time.Duration, is bool) {
	n, _ := strconv.ParseFloat(number, 64) // 0 if it is not a number
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond} {
		if d := n*float64(unit) - float64(now.UnixNano()); math.Abs(d) < float64(24*time.Hour) {
			return time.Duration(d), true
		}
	}
	return 0, false
}

// durationOf guesses the unit of a number from its name and its size: a time.Duration is stored in
// nanoseconds.
func durationOf(name, value string) time.Duration {
	if d, err := time.ParseDuration(value); err == nil {
		return d
	}
	number, err := strconv.ParseFloat(value, 64)
	switch name = strings.ToLower(name); {
	case err != nil:
		return 0
	case number >= float64(time.Second):
		return time.Duration(number)
	case strings.HasSuffix(name, "ms"), strings.Contains(name, "milli"), number > maxLease.Seconds():
		return time.Duration(number * float64(time.Millisecond))
	}
	return time.Duration(min(number, 2*maxLease.Seconds()) * float64(time.Second))
}

// comparedTime matches a timestamp in a comparison of a query.
var comparedTime = regexp.MustCompile(`\$[lg]te?: (\d{4}-[0-9T:.-]+Z|\d{10,19})`)

// offsets match leases that are expressed relative to the server's clock, or by a TTL index. A TTL
// above its limit is data retention, not a lease.
var offsets = []struct {
	pattern *regexp.Regexp
	unit    string
	limit   time.Duration
}{
	{regexp.MustCompile(`"\$\$NOW", (\d+)`), "ms", maxLease},
	{regexp.MustCompile(`amount: (\d+), startDate: "\$\$NOW", unit: "second"`), "s", maxLease},
	{regexp.MustCompile(`amount: (\d+), startDate: "\$\$NOW", unit: "minute"`), "m", maxLease},
	{regexp.MustCompile(`expireAfterSeconds: (\d+)`), "s", 10 * time.Minute},
}

// ttlMonitorPeriod is how long an expired document can remain. Source: MongoDB's manual, "TTL
// Indexes".
const ttlMonitorPeriod = time.Minute

func commandDurations(text string, now time.Time) (all []time.Duration) {
	for _, match := range comparedTime.FindAllStringSubmatch(text, -1) {
		if at, err := time.Parse(time.RFC3339, match[1]); err == nil {
			all = append(all, now.Sub(at).Abs())
		} else if ahead, is := untilUnixTime(match[1], now); is {
			all = append(all, ahead.Abs())
		}
	}
	for _, offset := range offsets {
		for _, match := range offset.pattern.FindAllStringSubmatch(text, -1) {
			if d, err := time.ParseDuration(match[1] + offset.unit); err == nil && d <= offset.limit {
				all = append(all, d)
			}
		}
	}
	return all
}

// pauses returns the gaps between a process's commands that are as long as a lease.
func pauses(j *journal.Journal) (all []time.Duration) {
	last := map[int]time.Duration{} // by process
	for i := range j.Events {
		if event := &j.Events[i]; event.Kind == journal.Issued {
			all = append(all, event.Time-last[event.Process])
			last[event.Process] = event.Time
		}
	}
	return slices.DeleteFunc(all, implausibleLease)
}

// assumedLease is used if a run shows no lease, as when the code compares timestamps itself.
const assumedLease = 36 * time.Second

// faultSpans returns the fault durations worth trying: one that a retry survives, and some that
// outlast the configured lease and the leases and pauses of the run.
func faultSpans(j *journal.Journal, configured time.Duration) []time.Duration {
	all := []time.Duration{search.ShortSpan}
	outlast := func(d time.Duration) {
		longer := (d + d/4).Round(time.Second)
		if !slices.ContainsFunc(all, func(known time.Duration) bool { return longer < known*3/2 && known < longer*3/2 }) {
			all = append(all, longer)
		}
	}
	if configured > 0 {
		outlast(configured)
	}
	observed := leases(j)
	for _, durations := range [][]time.Duration{observed, pauses(j)} {
		if slices.Sort(durations); len(durations) > 0 {
			outlast(durations[len(durations)-1])
			outlast(durations[len(durations)/2])
		}
	}
	if len(observed) > 0 && hasTTL(j) {
		longest := observed[len(observed)-1]
		// End just after the TTL monitor removes the document: the next holder may finish soon.
		all = append(all, longest.Truncate(ttlMonitorPeriod)+ttlMonitorPeriod+2*search.ShortSpan)
		outlast(longest + ttlMonitorPeriod)
	}
	if len(observed) == 0 && configured == 0 {
		outlast(assumedLease)
	}
	return all
}

// hasTTL reports whether the run created a TTL index.
func hasTTL(j *journal.Journal) bool {
	return slices.ContainsFunc(j.Events, func(event journal.Event) bool {
		command, is := event.Data.(*journal.Command)
		return is && strings.Contains(command.Name, "expireAfterSeconds")
	})
}

// extendLimit returns how much longer a run without Options.Limit must continue for its longest
// lease to expire three times. A long fault implies a lease too: its span was derived from one that
// this run may not show.
func (w *World) extendLimit() time.Duration {
	lease := w.lease
	for _, fault := range w.faults {
		lease = max(lease, fault.Span*4/5)
	}
	for _, d := range leases(w.Journal()) {
		lease = max(lease, d)
	}
	more := 3*lease - w.Now()
	if more > 0 {
		w.autoLimit = 3 * lease
	}
	return more
}

// limitHint returns a remark for a violation that a longer run might have avoided: the run reached
// its limit, and a lease had not expired, Until did not hold, or there was no fault.
func (w *World) limitHint() string {
	if w.Now() < w.limit() {
		return ""
	}
	hint := fmt.Sprintf(". The run was over after %v (Options.Limit)", w.limit())
	seen := map[[2]string]bool{} // by collection and key
	for _, event := range slices.Backward(w.Journal().Events) {
		write, is := event.Data.(*journal.Write)
		if !is || seen[[2]string{write.Collection, write.Key}] {
			continue
		}
		seen[[2]string{write.Collection, write.Key}] = true
		for _, lease := range documentDurations(write.Document, startTime.Add(event.Time)) {
			if lease > w.limit()/3 && lease > w.Now()-event.Time && lease <= 24*time.Hour {
				return hint + fmt.Sprintf(", and %s %s shows a time of %v: if a process waits for that, let runs last longer",
					write.Collection, write.Key, lease.Round(time.Second))
			}
		}
	}
	switch {
	case w.until != nil && !w.finished:
		return hint + ", since the condition of World.Until never held"
	case len(w.faults) == 0:
		return hint
	}
	return ""
}
