package timeline

// A run of a real cluster has tens of thousands of lines, and few of them explain its failure. An
// excerpt keeps the faults and the evidence, and spends the rest of its room on what is near them.

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// A line costs its distance from the nearest anchor, such as a fault. The distance counts only like
// lines of the same process, so that a chatty process does not crowd out a quiet one.
const (
	// bystanderCost multiplies the distance from an anchor in another process.
	bystanderCost = 2
	// backgroundCost multiplies it for polling, and again for start-up and shutdown.
	backgroundCost = 15
	// A call says less than a report or a printed line, and little without its neighbors. So it
	// pays callCost more, and one for each callReach lines of any process on the way to the anchor.
	callCost, callReach = 2, 3
	// maxCost keeps spare room from being filled with noise.
	maxCost = 60
	// minPolls is how often a process must repeat a line for it to count as polling.
	minPolls = 10
	// maxAnchors is how many events of the evidence, from the last, get the lines around them.
	maxAnchors = 3
)

// Excerpt returns the timeline of a failure in about limit lines. It always has the faults, the end
// of the run, and the evidence: the journal indexes of the events that the violation names.
func Excerpt(j *journal.Journal, texts []string, evidence []int, limit int) []Line {
	evidence = slices.Compact(slices.Sorted(slices.Values(evidence)))
	lines := linesOf(j, texts, func(i int) bool {
		return isFault(&j.Events[i]) || len(evidence) > 0 && i == evidence[len(evidence)-1]
	})
	if len(lines) <= limit {
		return lines
	}
	e := &excerpter{j: j, lines: lines, evidence: evidence}
	return cheapest(lines, e.costs(), limit)
}

func isFault(event *journal.Event) bool {
	return event.Kind == journal.FaultStruck || event.Kind == journal.Withheld
}

type excerpter struct {
	j        *journal.Journal
	lines    []Line
	evidence []int // in order
}

// anchor is an event that the reader wants to see the surroundings of.
type anchor struct {
	event int
	own   bool // only those in its own process
}

func (e *excerpter) anchors() (all []anchor) {
	closing, cited := -1, e.evidence[max(0, len(e.evidence)-maxAnchors):]
	for i := range e.j.Events {
		switch event := &e.j.Events[i]; {
		case isFault(event), slices.Contains(cited, i):
			all = append(all, anchor{event: i})
		case event.Kind == journal.ProcessThawed, isRestart(event):
			all = append(all, anchor{event: i, own: true})
		case event.Kind == journal.ProcessClosing && closing < 0:
			closing = i
		}
	}
	switch {
	case e.j.Ended() == journal.EndedByViolation, closing < 0 && len(cited) == 0:
		all = append(all, anchor{event: len(e.j.Events) - 1})
	case len(cited) == 0: // a final check judges what the workload has left
		all = append(all, anchor{event: closing})
	}
	return all
}

func isRestart(event *journal.Event) bool {
	return event.Kind == journal.ProcessStarted && event.Data.(*journal.Life).Number > 1
}

// stream is lines of one process among which distances are counted.
type stream struct {
	process int
	role    role
	weight  int
	polls   bool // only the last one before an anchor says something
}

type role int

const (
	call     role = iota
	fileCall      // apart from the others, so that a busy disk does not hide the last message
	printed
	milestone // a report to an invariant, a death, a restart, or what a power loss took
)

func (r role) isCall() bool { return r == call || r == fileCall }

func (e *excerpter) roleOf(line Line) role {
	event := &e.j.Events[line.Event]
	switch remark, _ := event.Data.(*journal.Remark); {
	case line.Note:
		return milestone
	case line.Printed:
		return printed
	case event.Kind == journal.ProcessDied, event.Kind == journal.ProcessThawed, event.Kind == journal.ErrorReported, isRestart(event),
		remark != nil && (remark.Detail != "" || event.Task != 0 && remark.Text == line.Text):
		return milestone
	case ofFile(event):
		return fileCall
	}
	return call
}

// streams groups the indexes of the lines.
func (e *excerpter) streams(anchors []anchor) map[stream][]int {
	type repeat struct {
		process int
		pattern string
	}
	repeats, times := make([]repeat, len(e.lines)), map[repeat]int{}
	for i, line := range e.lines {
		repeats[i] = repeat{line.Process, pattern(line.Text) + outcomeNumber.FindString(line.Text)}
		times[repeats[i]]++
	}
	phases := search.PhasesOf(e.j, 0)
	relevant := map[search.Phase]bool{search.Workload: true}
	for _, a := range anchors {
		if event := &e.j.Events[a.event]; event.Kind != journal.ProcessClosing {
			relevant[phases.At(e.j.ProcessName(event.Process), event.Step, event.Time)] = true
		}
	}
	all := map[stream][]int{}
	for i, line := range e.lines {
		s := stream{process: line.Process, role: e.roleOf(line), weight: 1}
		s.polls = s.role.isCall() && times[repeats[i]] >= minPolls
		if !relevant[phases.At(e.j.ProcessName(line.Process), e.j.Events[line.Event].Step, line.Time)] {
			s.weight *= backgroundCost
		}
		all[s] = append(all[s], i)
	}
	return all
}

// costs returns the cost of each line. Those that must be shown have none.
func (e *excerpter) costs() []int {
	costs, anchors := slices.Repeat([]int{maxCost + 1}, len(e.lines)), e.anchors()
	for s, some := range e.streams(anchors) {
		for _, a := range anchors {
			weight := s.weight
			if process := e.j.Events[a.event].Process; process != 0 && process != s.process {
				if a.own {
					continue
				}
				weight *= bystanderCost
			}
			center := sort.Search(len(e.lines), func(i int) bool { return e.lines[i].Event >= a.event })
			at, reach := sort.SearchInts(some, center), maxCost/weight
			for k := max(0, at-reach); k < min(len(some), at+reach); k++ {
				i, cost := some[k], weight*max(at-k, k-at+1)
				if s.polls && k != at-1 {
					cost *= backgroundCost
				}
				if s.role.isCall() {
					cost += callCost + max(i-center, center-i)/callReach
				}
				costs[i] = min(costs[i], cost)
			}
		}
	}
	previous := map[int]int{} // by process: the cost of its last line
	for i, line := range e.lines {
		event := &e.j.Events[line.Event]
		_, named := slices.BinarySearch(e.evidence, line.Event)
		if !line.Printed && (named || isFault(event) || event.Kind == journal.RunEnded) {
			costs[i] = 0
		} else if strings.HasPrefix(line.Text, foldMark) { // it means nothing without what it repeats
			costs[i] = max(costs[i], previous[line.Process]+1)
		}
		previous[line.Process] = costs[i]
	}
	// The last calls and reports include the one that has violated the invariant.
	for i, left := len(costs)-1, maxAnchors; i >= 0 && left > 0; i-- {
		if e.lines[i].Note {
			costs[i], left = 0, left-1
		}
	}
	return costs
}

// cheapest returns the lines that cost least. The mark of a gap takes the room of a line.
func cheapest(lines []Line, costs []int, limit int) (chosen []Line) {
	var order []int
	for i := range slices.Backward(lines) { // of equals, the later is nearer to the violation
		if costs[i] <= maxCost {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(costs[a], costs[b]) })
	kept, used := make([]bool, len(lines)), 0
	for _, i := range order {
		if costs[i] > 0 && used >= limit {
			break
		}
		kept[i], used = true, used+2
		for _, neighbor := range []int{i - 1, i + 1} {
			if neighbor >= 0 && neighbor < len(kept) && kept[neighbor] {
				used--
			}
		}
	}
	omitted := 0
	for i, line := range lines {
		if !kept[i] && (omitted > 0 || i+1 == len(lines) || !kept[i+1]) { // a single line is as short as its mark
			omitted++
			continue
		}
		line.Omitted, omitted = omitted, 0
		chosen = append(chosen, line)
	}
	return chosen
}
