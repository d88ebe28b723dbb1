package redis

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// explainDurations spells out arguments that are idle times or Unix times. Queues keep their
// visibility timeouts there, so they may be leases.
func (c *session) explainDurations(now time.Time) (text string) {
	command := c.command
	if at := idleArgument(command); at > 0 && at < len(command) {
		if idle, _ := time.ParseDuration(command[at] + "ms"); idle > 0 {
			return fmt.Sprintf(" (%s = interval %v)", command[at], c.noteLease(idle))
		}
	}
	if !strings.HasPrefix(command[0], "Z") && !strings.HasPrefix(command[0], "EVAL") {
		return ""
	}
	var furthest time.Duration
	for _, argument := range command[1:] {
		argument = strings.TrimPrefix(argument, "(") // an exclusive bound
		if ahead := fromNow(argument, now); ahead.Abs() > max(furthest, time.Second) {
			furthest, text = ahead.Abs(), fmt.Sprintf(" (%s = now+%v)", argument, ahead)
		}
	}
	c.noteLease(furthest)
	return strings.Replace(text, "+-", "-", 1)
}

func (c *session) noteLease(d time.Duration) time.Duration {
	c.op.Leases = append(c.op.Leases, d)
	return d
}

// idleArgument returns the index of a stream command's minimum idle time, or 0.
func idleArgument(command []string) int {
	switch command[0] {
	case "XCLAIM", "XAUTOCLAIM":
		return 4
	case "XPENDING":
		return 1 + slices.IndexFunc(command, func(s string) bool { return strings.EqualFold(s, "IDLE") })
	}
	return 0
}

// fromNow is 0 unless the argument is a Unix time, in any unit, within an hour of now.
func fromNow(argument string, now time.Time) time.Duration {
	if argument == "" || argument[0] > '9' { // a word, whose parse would allocate an error
		return 0
	}
	number, _ := strconv.ParseFloat(argument, 64)
	for _, unit := range []float64{1e9, 1e6, 1e3, 1} {
		const limit = float64(time.Hour + time.Second)
		if ahead := number*unit - float64(now.UnixNano()); -limit < ahead && ahead < limit {
			return time.Duration(ahead).Round(time.Second)
		}
	}
	return 0
}
