package simtest

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/sim/journal"
)

// longestCycle is how many different things a process may do again and again, such as those of a
// life that ends with an error.
const longestCycle = 12

// often is how many times something must be told before it is left out: less is read as quickly.
const often = 5

// passage is what a process does once, or several times without anything between: events that say
// the same, but for numbers such as IDs and times.
type passage struct {
	plain  string
	events []int
}

// fold tells once what a process does again and again, such as asking for a lock, or starting and
// failing: the first time, how often, and the last time, which is often the one that matters. told
// has the text of each event; events are those of the process that have one.
func fold(j *journal.Journal, told []string, events []int) {
	passages := passagesOf(told, events)
	for _, p := range passages {
		if len(p.events) >= often {
			leaveOut(j, told, p.events[1:len(p.events)-1], len(p.events)-2)
		}
	}
	for i := 0; i < len(passages); {
		cycle, times := repeats(passages[i:])
		if times < often {
			i++
			continue
		}
		var between []int
		for _, p := range passages[i+cycle : i+cycle*(times-1)] {
			between = append(between, p.events...)
		}
		leaveOut(j, told, between, times-2)
		i += cycle * times
	}
}

func passagesOf(told []string, events []int) (all []passage) {
	for _, event := range events {
		plain := numbers.ReplaceAllString(drawn.ReplaceAllString(told[event], "ID"), "0")
		if last := len(all) - 1; last >= 0 && all[last].plain == plain {
			all[last].events = append(all[last].events, event)
		} else {
			all = append(all, passage{plain, []int{event}})
		}
	}
	return all
}

// leaveOut says of the events only how often the same happened.
func leaveOut(j *journal.Journal, told []string, events []int, times int) {
	for _, event := range events {
		told[event] = ""
	}
	until := journal.Clock(j.Events[events[len(events)-1]].Time)
	told[events[0]] = fmt.Sprintf("… repeated %d times, until %s", times, until)
}

// repeats tells how many of the first passages come again at once, and how often they come. Of
// several such cycles it takes the one that covers most.
func repeats(all []passage) (cycle, times int) {
	same := func(a, b passage) bool { return a.plain == b.plain }
	for length := 2; length <= min(longestCycle, len(all)/2); length++ {
		n := 1
		for (n+1)*length <= len(all) && slices.EqualFunc(all[:length], all[n*length:(n+1)*length], same) {
			n++
		}
		if n > 1 && n*length > cycle*times {
			cycle, times = length, n
		}
	}
	return cycle, times
}
