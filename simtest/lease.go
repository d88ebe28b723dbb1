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

	"github.com/fencepost-sim/fencepost/sim/journal"
)

// How long somebody who has died, or stands still, may keep something from others. Faults must last
// longer, and runs must go on until it is over.

// What is shorter than a pause between two tries, or further ahead than any lease, is something
// else: the time of a request, or the end of a subscription.
const (
	shortestLease = 2 * time.Second
	longestLease  = time.Hour
)

func isNoLease(d time.Duration) bool { return d < shortestLease || d > longestLease }

// leases lists how long documents and commands of a run say that something is kept.
func leases(j *journal.Journal) (all []time.Duration) {
	for i := range j.Events {
		switch event := &j.Events[i]; data := event.Data.(type) {
		case *journal.Write:
			all = append(all, inDocument(data.Document, begin.Add(event.Time))...)
		case *journal.Command:
			all = append(all, inCommand(data.Name, begin.Add(event.Time))...)
			if ofStore(data.Point) {
				all = append(all, inStore(data.Name)...)
			}
		case *journal.Remark:
			all = append(all, inStore(data.Text)...)
		}
	}
	return slices.DeleteFunc(all, isNoLease)
}

// Durations in what Redis and PostgreSQL put into the journal.
var (
	relative = regexp.MustCompile(`(?:expires in |= now[+-]|= interval )([0-9][0-9.hms]+)`)
	interval = regexp.MustCompile(`(?i)'([0-9.]+) ?(ms|s|m|h)(?:ec|econd|in|inute|our)?s?'`)
)

func inStore(text string) (all []time.Duration) {
	for _, pattern := range []*regexp.Regexp{relative, interval} {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			if d, err := time.ParseDuration(strings.ToLower(strings.Join(match[1:], ""))); err == nil {
				all = append(all, d)
			}
		}
	}
	return all
}

// ofTimes are names of fields that hold durations.
var ofTimes = regexp.MustCompile(`(?i)ttl|lease|timeout|duration|expir|visib`)

// inDocument returns how far ahead the times in a document lie, and its durations.
func inDocument(document bson.D, now time.Time) (all []time.Duration) {
	for _, field := range document {
		switch value := field.Value.(type) {
		case bson.DateTime:
			all = append(all, value.Time().Sub(now))
		case bson.D:
			all = append(all, inDocument(value, now)...)
		case int32, int64, float64, string:
			text := fmt.Sprint(value)
			if ahead, is := sinceEpoch(text, now); is {
				all = append(all, ahead)
			} else if ofTimes.MatchString(field.Key) {
				all = append(all, durationOf(field.Key, text))
			}
		}
	}
	return all
}

// sinceEpoch returns how far ahead a time lies that is stored as a number, in whatever unit since
// 1970. Other numbers are hardly ever within a day of now.
func sinceEpoch(number string, now time.Time) (ahead time.Duration, is bool) {
	n, _ := strconv.ParseFloat(number, 64) // 0 if it is none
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
	case strings.HasSuffix(name, "ms"), strings.Contains(name, "milli"), number > longestLease.Seconds():
		return time.Duration(number * float64(time.Millisecond))
	}
	return time.Duration(min(number, 2*longestLease.Seconds()) * float64(time.Second))
}

// compared is a time with which a command compares others.
var compared = regexp.MustCompile(`\$[lg]te?: (\d{4}-[0-9T:.-]+Z|\d{10,19})`)

// offsets are other ways to say how long something is kept: by the server's clock, and by an index.
// What an index keeps for longer is what somebody wants to have, and no lease.
var offsets = []struct {
	said *regexp.Regexp
	unit string
	most time.Duration
}{
	{regexp.MustCompile(`"\$\$NOW", (\d+)`), "ms", longestLease},
	{regexp.MustCompile(`amount: (\d+), startDate: "\$\$NOW", unit: "second"`), "s", longestLease},
	{regexp.MustCompile(`amount: (\d+), startDate: "\$\$NOW", unit: "minute"`), "m", longestLease},
	{regexp.MustCompile(`expireAfterSeconds: (\d+)`), "s", 10 * time.Minute},
}

// ttlPause is how long a document can be there after it has expired. Source: MongoDB's manual, "TTL
// Indexes".
const ttlPause = time.Minute

func inCommand(text string, now time.Time) (all []time.Duration) {
	for _, match := range compared.FindAllStringSubmatch(text, -1) {
		if at, err := time.Parse(time.RFC3339, match[1]); err == nil {
			all = append(all, now.Sub(at).Abs())
		} else if ahead, is := sinceEpoch(match[1], now); is {
			all = append(all, ahead.Abs())
		}
	}
	for _, offset := range offsets {
		for _, match := range offset.said.FindAllStringSubmatch(text, -1) {
			if d, err := time.ParseDuration(match[1] + offset.unit); err == nil && d <= offset.most {
				all = append(all, d)
			}
		}
	}
	return all
}

// pauses lists how long processes have asked for nothing.
func pauses(j *journal.Journal) (all []time.Duration) {
	last := map[int]time.Duration{} // by process; looked up only
	for i := range j.Events {
		if event := &j.Events[i]; event.Kind == journal.Issued {
			all = append(all, event.Time-last[event.Process])
			last[event.Process] = event.Time
		}
	}
	return slices.DeleteFunc(all, isNoLease)
}

// hidden is a lease of which a run shows nothing: somebody compares times by himself.
const hidden = 36 * time.Second

// lengths are the durations of faults that matter for a run: shorter than a retry, and longer than
// the leases and pauses that it showed, or that the user has named.
func lengths(j *journal.Journal, named time.Duration) []time.Duration {
	all := []time.Duration{retry}
	outlast := func(d time.Duration) {
		longer := (d + d/4).Round(time.Second)
		if !slices.ContainsFunc(all, func(known time.Duration) bool { return longer < known*3/2 && known < longer*3/2 }) {
			all = append(all, longer)
		}
	}
	if named > 0 {
		outlast(named)
	}
	shown := leases(j)
	for _, some := range [][]time.Duration{shown, pauses(j)} {
		if slices.Sort(some); len(some) > 0 {
			outlast(some[len(some)-1])
			outlast(some[len(some)/2])
		}
	}
	if len(shown) > 0 && hasTTL(j) {
		longest := shown[len(shown)-1]
		// just longer than until the document is removed: the next holder may soon be done
		all = append(all, longest.Truncate(ttlPause)+ttlPause+2*retry)
		outlast(longest + ttlPause)
	}
	if len(shown) == 0 && named == 0 {
		outlast(hidden)
	}
	return all
}

// hasTTL tells whether the run has made a TTL index.
func hasTTL(j *journal.Journal) bool {
	return slices.ContainsFunc(j.Events, func(event journal.Event) bool {
		command, is := event.Data.(*journal.Command)
		return is && strings.Contains(command.Name, "expireAfterSeconds")
	})
}

// longer lets a run without Options.Limit go on until the leases that it showed could run out
// several times. A fault that lasts was made for a lease, which the run may not come to show.
func (w *World) longer() time.Duration {
	lease := w.lease
	for _, fault := range w.faults {
		lease = max(lease, fault.Span*4/5)
	}
	for _, d := range leases(w.Journal()) {
		lease = max(lease, d)
	}
	more := 3*lease - w.Now()
	if more > 0 {
		w.least = 3 * lease
	}
	return more
}

// tooShort tells of the limit, if what did not happen may have needed more time: a lease was not
// over, or there was no fault.
func (w *World) tooShort() string {
	if w.Now() < w.limit() {
		return ""
	}
	over := fmt.Sprintf(". The run was over after %v (Options.Limit)", w.limit())
	seen := map[[2]string]bool{} // documents; looked up only
	for _, event := range slices.Backward(w.Journal().Events) {
		write, is := event.Data.(*journal.Write)
		if !is || seen[[2]string{write.Collection, write.Key}] {
			continue
		}
		seen[[2]string{write.Collection, write.Key}] = true
		for _, lease := range inDocument(write.Document, begin.Add(event.Time)) {
			if lease > w.limit()/3 && lease > w.Now()-event.Time && lease <= 24*time.Hour {
				return over + fmt.Sprintf(", and %s %s shows a time of %v: if a process waits for that, let runs last longer",
					write.Collection, write.Key, lease.Round(time.Second))
			}
		}
	}
	if len(w.faults) == 0 {
		return over
	}
	return ""
}
