package judge

// What one of two overlapping requests was told, beside what it is told and does in each order.
// Nobody needs to know whether a page is a refusal: the orders show what a loser gets.

import (
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// reply has the fields of an answer in canonical form, by their paths.
type reply map[string]string

// wholeBody is the path of a body that is no JSON, and statusField that of the HTTP status.
const wholeBody, statusField = "body", "status"

// maxBody bounds the part of a body that is compared. A refusal differs from a download earlier.
const maxBody = 1 << 18

// RepliesOf returns the answers of a run as records. If it has a race, only those of that count.
func RepliesOf(run *observed.Observation) (all []state.Record) {
	requests := slices.Concat(run.Steps, run.Reads)
	if run.Race != nil {
		requests = []observed.Step{run.Race.Held, run.Race.Rival}
	}
	for _, s := range requests {
		all = append(all, recordOf(s))
	}
	return all
}

// recordOf has the status, the target and the body of an answer.
func recordOf(s observed.Step) state.Record {
	record := state.New(state.Message, s.Route)
	record.Set(statusField, strconv.Itoa(s.Reply.Status))
	for _, target := range s.Reply.Header["Location"] {
		record.Set("location", target)
	}
	record.Set(wholeBody, s.Reply.Body[:min(len(s.Reply.Body), maxBody)])
	return record
}

// figure matches a word with a digit. A page has no fields that would tell its elapsed time from
// its verdict, so only its other words count.
var figure = regexp.MustCompile(`[\pL\d.]*\d[\pL\d.]*`)

func (l *Library) fieldsOf(s observed.Step) reply {
	fields := reply(l.Replies.Fields(recordOf(s)))
	if text := fields[wholeBody]; figure.FindString(text) != text {
		fields[wholeBody] = figure.ReplaceAllString(text, "0")
	}
	return fields
}

// replyOf leaves out the fields that the held call changes by itself, or that any delay does.
func (l *Library) replyOf(s observed.Step, control Control) reply {
	fields := l.fieldsOf(s)
	maps.DeleteFunc(fields, func(path, _ string) bool {
		return control.hasHold(outcome.OtherReply.Of("", path)) || l.isUnsteady(s, path)
	})
	return fields
}

// differsFrom returns paths.
func (r reply) differsFrom(other reply) []string {
	paths := slices.AppendSeq(slices.Collect(maps.Keys(r)), maps.Keys(other))
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return outcome.AreAlike(r[path], other[path]) })
}

func (r reply) isLike(other reply) bool { return len(r.differsFrom(other)) == 0 }

// beside shows a field as another answer has it, and then as this one does.
func (r reply) beside(usual reply, path string) []string {
	readable := strings.NewReplacer("\x00"+path+"=", " ", "\x00"+path+".", " ", "\x00", " ", "\x01", ";") // of a list
	return outcome.BothValues("answer", path, readable.Replace(usual[path]), readable.Replace(r[path]))
}

// AreToldAlike reports whether two requests have the same route, and the same answer in canonical
// form.
func (l *Library) AreToldAlike(a, b observed.Step) bool {
	return a.Route == b.Route && l.replyOf(a, Control{}).isLike(l.replyOf(b, Control{}))
}

// KnowsReplies reports whether each answer is like one that the whole flow gets.
func (l *Library) KnowsReplies(requests []observed.Step, flow *observed.Observation) bool {
	for _, s := range requests {
		isAlike := func(usual observed.Step) bool { return l.AreToldAlike(usual, s) }
		if !slices.ContainsFunc(slices.Concat(flow.Steps, flow.Reads), isAlike) {
			return false
		}
	}
	return true
}

type request struct {
	observed.Step
	told  reply
	turns []turn
}

// turn is the request in one order.
type turn struct {
	order               *Reference
	isFirst, isAccepted bool
	// status is 0 if the request is accepted.
	status int
	told   reply
}

func (l *Library) requestOf(s observed.Step, orders []*Reference, control Control) request {
	r := request{Step: s, told: l.replyOf(s, control)}
	for _, order := range orders {
		first, second := order.Plain.Race.InOrder()
		own := second
		if first.Name == s.Name {
			own = first
		}
		r.turns = append(r.turns, turn{order, first.Name == s.Name, own.Answer.IsAccepted, refusalOf(own), l.replyOf(own, control)})
	}
	return r
}

func (r request) toldIn(order *Reference) reply {
	return r.turns[slices.IndexFunc(r.turns, func(t turn) bool { return t.order == order })].told
}

// places returns its turns as the first and as the second, if the orders show the state between the
// two requests for both.
func (r request) places() (first, second turn, ok bool) {
	i := slices.IndexFunc(r.turns, func(t turn) bool { return t.isFirst && t.order.Alone != nil })
	k := slices.IndexFunc(r.turns, func(t turn) bool { return !t.isFirst && t.order.Alone != nil })
	if i < 0 || k < 0 {
		return first, second, false
	}
	return r.turns[i], r.turns[k], true
}

// prize has the sources that the request changes only if it comes first.
func (r request) prize() []string {
	first, second, ok := r.places()
	if !ok {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(first.order.work[0]), func(source string) bool { return slices.Contains(second.order.work[1], source) })
}

// isTurnedAwayAsSecond reports whether it then gets another answer, and misses its prize.
func (r request) isTurnedAwayAsSecond() bool {
	first, second, ok := r.places()
	isRefused := first.isAccepted && !second.isAccepted
	return ok && (isRefused || (!first.told.isLike(second.told) && len(r.prize()) > 0))
}

// hasLost reports whether the run has refused it: by its status, or by the answer of a loser.
func (r request) hasLost() bool {
	_, second, _ := r.places()
	return !r.Answer.IsAccepted || (r.isTurnedAwayAsSecond() && r.told.isLike(second.told))
}

// newFields has the paths at which its answer has a value that no order gives it. That may be a
// refusal such as "already running", or a wrong total.
func (r request) newFields() (paths []string) {
	for _, usual := range r.turns {
		for _, path := range r.told.differsFrom(usual.told) {
			if !slices.ContainsFunc(r.turns, func(t turn) bool { return outcome.AreAlike(t.told[path], r.told[path]) }) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

func (r request) hasNewAnswer() bool { return len(r.newFields()) > 0 }

func (r request) hasRetried() bool { return r.Copies[0].Tries > 1 }

// isAborted holds only for a first try. A retry overlaps nothing, so it must end as in an order. A
// server's error is no refusal: if its sender never retries, the work is lost.
func (r request) isAborted() bool {
	isRefused := r.Reply.Status != 0 && r.Reply.Status < http.StatusInternalServerError
	return !r.Answer.IsAccepted && isRefused && !r.hasRetried()
}

// isWronglyRefused reports whether an abort is one that the client can neither expect nor overcome.
func (r request) isWronglyRefused() bool {
	isUsual := slices.ContainsFunc(r.turns, func(t turn) bool { return t.status == r.status() })
	return r.isAborted() && !isUsual && !observed.AsksForRetry(r.status())
}

func (r request) status() int { return refusalOf(r.Step) }

// refusalOf returns the status that has refused a step, or 0. For gRPC and GraphQL that is the
// status that the error stands for.
func refusalOf(s observed.Step) int {
	if s.Answer.IsAccepted || !s.IsSent() {
		return 0
	}
	return s.Copies[0].Status
}

// isLockedOut reports whether even its retries were refused, which no order does.
func (r request) isLockedOut() bool {
	return !r.Answer.IsAccepted && !r.isAborted() && !slices.ContainsFunc(r.turns, func(t turn) bool { return !t.isAccepted })
}
