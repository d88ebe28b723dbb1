package history

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	_ "github.com/fencepost-sim/fencepost/internal/core/world" // defines the faults
)

// written builds facts from lines of the form "TIME PROCESS VERB [ARGUMENT...]", with semicolons
// between them. A verb that is none of the history's is the text of a fault.
func written(t *testing.T, rules Rules, text string) *Facts {
	t.Helper()
	rules.Recovery = 10 * time.Second
	rules.Effects = []NamedEffect{{}}
	f := &Facts{History: &History{}, Rules: rules, Final: true, Live: []string{"a", "b"}}
	f.Usual = Usual{Wait: 10 * time.Millisecond, Lease: 6 * time.Second}
	var injections []Injection
	for n, line := range strings.Split(text, ";") {
		words := append(strings.Fields(line), "", "")
		seconds, err := strconv.ParseFloat(words[0], 64)
		if err != nil {
			t.Fatal(err)
		}
		f.Now = time.Duration(seconds * float64(time.Second))
		e := Entry{At: Moment{n + 1, f.Now}, Actor: Actor{words[1], 1}, Key: words[3]}
		e.Number, _ = strconv.ParseInt(words[4], 10, 64)
		if f.write(words[2], e) {
			continue
		}
		fault, err := faults.ParseFault(append(strings.Fields(line)[2:], "point=redis.get"))
		if err != nil {
			t.Fatal(err)
		}
		injections = append(injections, Injection{Fault: fault, Actor: e.Actor, At: e.At})
	}
	f.Mark(DoubtOf(injections, rules))
	return f
}

func (h *History) write(verb string, e Entry) (known bool) {
	add := func(kind Kind, result Result) {
		e.Kind = kind
		e.Result = result
		h.Add(e)
	}
	ends := map[string]Result{"done": Succeeded, "error": Failed, "cancelled": Cancelled}
	answers := map[string]Result{"accepted": Succeeded, "refused": Failed, "rejected": Rejected}
	plain := map[string]Kind{"effect": Effect, "undo": Undo, "exit": Exit, "checkup": Checkup, "has": Connections, "calls": Streak, "declines": Decline}
	for _, op := range h.Ops {
		if op.Key.Name == e.Key && op.Actor == e.Actor {
			e.Op = op.ID
		}
	}
	switch {
	case verb == "enqueue", verb == "ask":
		h.Add(Entry{Kind: Offer, At: e.At, Key: e.Key, Span: time.Duration(e.Number) * time.Second})
		e.Op = len(h.Ops)
		add(Submit, Open)
		if verb == "enqueue" {
			add(Answer, Succeeded)
		}
	case verb == "begin":
		add(Begin, Open)
	case ends[verb] != Open:
		e.Hold = slices.IndexFunc(h.Holds, func(hold *Hold) bool { return hold.Actor == e.Actor && hold.Key.Name == e.Key && hold.Result == Open }) + 1
		e.Span = time.Hour // it has made no call
		add(End, ends[verb])
	case answers[verb] != Open:
		add(Submit, Open)
		add(Answer, answers[verb])
	case plain[verb] != Offer:
		e.Causes = []*Call{{Actor: e.Actor, At: e.At}}
		add(plain[verb], Open)
	default:
		return verb == "waits"
	}
	return true
}

// Each checker has a history that it accuses, and twins that differ in one thing. An outcome in
// capitals breaks a guarantee.
func TestCheckersOnWrittenHistories(t *testing.T) {
	const (
		running  = "1 p enqueue j; 2 a begin j; "
		held     = "1 a ask lock; 1 a begin lock 5; 2 b ask lock; "
		served   = "1 c ask r; 1.1 a effect r; "
		replaced = running + "3 a freeze span=12s; 9 b begin j; "
	)
	dedups, drains := Rules{Deduplicates: true}, Rules{Drain: 5 * time.Second}
	for name, c := range map[string]struct {
		checker    Checker
		rules      Rules
		text, want string
	}{
		"unknown job": {Known, Rules{}, "1 a begin j", "UNKNOWN"},
		"known job":   {Known, Rules{}, running + "3 a done j", ""},

		"two attempts at once":       {ExclusiveAttempts, Rules{}, running + "3 b begin j; 4 a done j", "OVERLAP"},
		"one of them frozen":         {ExclusiveAttempts, Rules{}, replaced + "15.5 a cancelled j; 20 b done j", ""},
		"it goes on when thawed":     {ExclusiveAttempts, Rules{}, replaced + "17 a done j", "OVERLAP"},
		"the enqueue had a fault":    {ExclusiveAttempts, Rules{}, "1 p lose-reply; " + running + "3 b begin j; 4 a done j", ""},
		"two holders":                {ExclusiveTurns, Rules{}, held + "3 b begin lock; 4 a done lock", "OVERLAP"},
		"the first was cut off":      {ExclusiveTurns, Rules{}, held + "2 a partition span=12s; 8 b begin lock; 9 a waits", "STALE"},
		"the first had a clock":      {ExclusiveTurns, Rules{}, held + "2 a set-clock span=30s; 8 b begin lock; 9 a waits", "OVERLAP"},
		"a waiter's call times out":  {ExclusiveTurns, Rules{}, held + "2 b stall span=12s; 3 b begin lock; 4 a waits", "OVERLAP"},
		"one renewal is lost":        {ExclusiveTurns, Rules{}, held + "3 a lose-request; 8 b begin lock; 9 a waits", "OVERLAP"},
		"it takes the session along": {ExclusiveTurns, Rules{}, held + "3 a lose-request; 3.1 b begin lock; 9 a waits", "STALE"},
		"two renewals are lost":      {ExclusiveTurns, Rules{}, held + "3 a lose-request; 5 a lose-reply; 8 b begin lock; 9 a waits", "STALE"},
		"a grant comes late":         {ExclusiveTurns, Rules{}, "1 b ask lock; 1 b stall span=8s; 7 a ask lock; 8 a begin lock; 9 b begin lock; 10 a waits", "STALE"},

		"a token falls": {Rising, Rules{}, held + "3 a done lock; 4 b begin lock 4", "TOKEN"},
		"a token rises": {Rising, Rules{}, held + "3 a done lock; 4 b begin lock 6", ""},

		"a repeat without a fault":  {Needed, Rules{}, running + "3 a done j; 9 b begin j", "FORKED"},
		"its result was lost":       {Needed, Rules{}, running + "3 a done j; 3 a lose-request; 9 b begin j", ""},
		"the doubt has ended":       {Needed, Rules{}, "1 a lose-request; 12 p enqueue j; 12 a begin j; 13 a done j; 19 b begin j", "FORKED"},
		"a late error is retried":   {Needed, Rules{}, replaced + "15 a error j; 17 a begin j", "UNFENCED"},
		"a late error cancels":      {Fenced, Rules{}, replaced + "15 a error j; 16 b cancelled j", "UNFENCED"},
		"a late error does nothing": {Fenced, Rules{}, replaced + "15 a cancelled j; 16 b done j", ""},

		"latency costs a job":      {KeptJobs, Rules{Latency: time.Second}, running + "3 a latency span=1s; 9 a cancelled j", "EVICTED"},
		"more latency costs it":    {KeptJobs, Rules{Latency: time.Second}, running + "3 a latency span=2s; 9 a cancelled j", ""},
		"a healthy holder loses":   {KeptTurns, Rules{}, held + "9 a cancelled lock", "EVICTED"},
		"one that is cut off does": {KeptTurns, Rules{}, held + "3 a partition span=9s; 9 a cancelled lock", ""},

		"one attempt too many": {Bounded, Rules{MaxAttempts: 1}, running + "3 a error j; 4 a begin j", "EXTRA"},
		"a fault adds one":     {Bounded, Rules{MaxAttempts: 1}, running + "3 a error j; 3 a lose-request; 4 a begin j", "extra"},
		"a second start":       {Bounded, Rules{AtMostOnce: true}, running + "3 a crash; 4 b begin j", "TWICE"},
		"starts without end":   {Bounded, Rules{}, "1 p enqueue j" + strings.Repeat("; 5 a begin j; 5 a error j", 21), "ENDLESS"},
		"starts in a refusal":  {Bounded, Rules{}, "1 p enqueue j; 2 a refuse span=9s" + strings.Repeat("; 5 a begin j; 5 a error j", 30), ""},

		"before its delay": {Punctual, Rules{}, "1 p enqueue j 9; 5 a begin j", "EARLY"},
		"at its delay":     {Punctual, Rules{}, "1 p enqueue j 9; 9.5 a begin j", ""},

		"stopped at SIGTERM":   {Drained, drains, running + "3 a terminate span=30s; 4 a exit", "ABORTED"},
		"stopped after Drain":  {Drained, drains, running + "3 a terminate span=30s; 8 a cancelled j", ""},
		"done, but unrecorded": {Drained, drains, running + "3 a terminate span=30s; 4 a done j; 9 b begin j", "ABORTED"},

		"beyond its slots": {AtCapacity, Rules{Slots: 1}, running + "2 p enqueue k; 3 a begin k; 4 a waits", "CROWDED"},
		"within its slots": {AtCapacity, Rules{Slots: 2}, running + "2 p enqueue k; 3 a begin k; 4 a waits", ""},

		"no retry":                  {Finished, Rules{}, running + "3 a error j; 14 a waits", "LOST"},
		"no retry yet":              {Finished, Rules{}, running + "3 a error j; 12 a waits", ""},
		"a crash in the attempt":    {Finished, Rules{MaxAttempts: 2}, running + "3 a crash; 3 a exit; 14 b waits", "LOST"},
		"a fault of the producer":   {Finished, Rules{MaxAttempts: 2}, running + "3 a error j; 3 p lose-reply; 14 b waits", "LOST"},
		"a claim's reply is lost":   {Finished, Rules{MaxAttempts: 2}, running + "3 a error j; 4 b lose-reply; 15 b waits", "dropped"},
		"no room":                   {Finished, Rules{}, running + "3 p enqueue k; 30 a waits", ""},
		"allowed to drop":           {Finished, Rules{MayDrop: true}, running + "3 a crash; 3 a exit; 14 b waits", "dropped"},
		"long after the fault":      {Finished, Rules{MayDrop: true}, "1 a lose-reply; 20 p enqueue j; 31 a waits", "HALTED"},
		"backs off after an outage": {Finished, Rules{}, "1 p enqueue j; 1.5 a partition span=150s; 600 a waits", ""},
		"stops after an outage":     {Finished, Rules{}, "1 p enqueue j; 1.5 a partition span=150s; 1300 a waits", "LOST"},
		"a late success ends it":    {Finished, Rules{}, replaced + "15 a done j; 17 b error j; 28 b waits", "UNFENCED"},

		"no next holder": {Free, Rules{}, held + "3 a exit; 14 b waits", "HALTED"},
		"still held":     {Free, Rules{}, held + "30 b waits", ""},

		"never accepted":         {Served, Rules{}, "1 c ask r; 12 c refused r", "STUCK"},
		"accepted in the end":    {Served, Rules{}, served + "5 c refused r; 9 c accepted r; 30 c waits", ""},
		"no effect":              {Served, Rules{}, "1 c ask r; 2 c accepted r; 13 c waits", "LOST"},
		"retries run out":        {Served, Rules{}, "1 c ask r; 2 c accepted r; 3 a refuse span=150s; 1300 c waits", "dropped"},
		"it must keep trying":    {Served, Rules{NeverGivesUp: true}, "1 c ask r; 2 c accepted r; 3 a refuse span=150s; 1300 c waits", "LOST"},
		"lost in a long crash":   {Served, Rules{}, "1 c ask r; 2 c accepted r; 3 a crash span=150s; 1300 c waits", "LOST"},
		"an undone effect":       {Served, Rules{}, served + "2 c accepted r; 3 b undo r; 14 c waits", "LOST"},
		"a second lease":         {Served, Rules{}, "1 c ask r; 1 a lose-request; 10 h declines; 19 c refused r", ""},
		"stuck after a decline":  {Served, Rules{}, "1 c ask r; 1 a lose-request; 10 h declines; 21 c refused r", "STUCK"},
		"a second retry":         {Served, Rules{}, "1 c ask r; 2 c accepted r; 2 a crash; 11 h declines; 20 c waits", ""},
		"lost after a decline":   {Served, Rules{}, "1 c ask r; 2 c accepted r; 2 a crash; 11 h declines; 22 c waits", "LOST"},
		"rejected for a fault":   {Served, Rules{}, "1 c ask r; 1 a lose-reply; 2 c rejected r; 30 c waits", ""},
		"rejected for no reason": {Served, Rules{}, "1 c ask r; 2 c rejected r", "STUCK"},

		"a repeat":                  {Once, dedups, served + "2 b effect r", "TWICE"},
		"a crash before the record": {Once, dedups, served + "1.2 a crash; 7 b effect r", "twice"},
		"a fault of the other":      {Once, dedups, served + "1.2 b lose-request; 1.3 b effect r", "TWICE"},
		"no excuse is claimed":      {Once, Rules{NeverRepeats: true}, served + "1.2 a crash; 7 b effect r", "TWICE"},

		"no exit":        {Exits, Rules{}, "1 a terminate span=30s; 31 a exit", "LINGERS"},
		"it drains":      {Exits, Rules{}, running + "3 a terminate span=30s; 20 a done j; 33 a exit", ""},
		"a busy loop":    {Rests, Rules{}, running + "3 b calls get 500", "SPINS"},
		"a migration":    {Rests, Rules{}, "0.1 b calls get 500; " + running + "3 a waits", ""},
		"many sockets":   {Closes, Rules{}, "1 a has sockets 2; 90 a has sockets 80", "LEAKS"},
		"a larger pool":  {Closes, Rules{}, "1 a has sockets 2; 90 a has sockets 20", ""},
		"slow for good":  {Prompt, Rules{}, "1 a lose-reply; 20 p enqueue j; 24 a begin j", "SLOW"},
		"slow at first":  {Prompt, Rules{}, "1 a lose-reply; 2 p enqueue j; 6 a begin j", ""},
		"never released": {Released, Rules{}, held + "3 a done lock; 7.5 b begin lock", "UNFREED"},
		"released":       {Released, Rules{}, held + "3 a done lock; 4 b begin lock", ""},
		"a lost release": {Released, Rules{}, held + "3 a done lock; 3 a lose-request; 7.5 b begin lock", ""},
	} {
		var got []string
		for _, harm := range c.checker(written(t, c.rules, c.text)) {
			if harm.Breaks != None {
				harm.Outcome = strings.ToUpper(harm.Outcome)
			}
			got = append(got, harm.Outcome)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestEveryIntervalEndsOnceTheRunIsHealed(t *testing.T) {
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		in := Injection{Fault: faults.Fault{Kind: entry.Kind, Span: time.Minute}, At: Moment{1, time.Second}, Healed: 2 * time.Minute}
		doubt := DoubtOf([]Injection{in}, Rules{Recovery: 10 * time.Second})
		if doubt.IsClearFrom(time.Second) || !doubt.IsClearFrom(5*time.Minute) {
			t.Errorf("%s: %+v", entry.Kind, doubt)
		}
	}
}
