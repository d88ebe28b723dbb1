package window

// The words and the lines of each kind of window.

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// entry is a line of a window. One without a step is left out.
type entry struct {
	*step
	fate string
}

func done(s *step) entry { return entry{s, "done"} }

func never(s *step) entry {
	if s != nil && s.isReport() {
		return entry{s, "never happens"}
	}
	return entry{s, "never sent"}
}

func (f *fork) stop() Window { return f.between("stops", never(f.missing)) }

func (f *fork) between(verb string, missing entry) Window {
	origin := f.origin()
	opens := cmp.Or(origin, f.done)
	if opens == nil || f.missing == nil {
		return Window{}
	}
	title := fmt.Sprintf("if %s %s between", f.pivot.Process, verb)
	w := f.window(title, opens, f.missing, done(origin), done(f.done), missing)
	w.LosesOnlyPacket = f.missing.Backend == faultspec.Network
	return w
}

// delay is for a caller that is late, or has given up although the journal shows no error.
func (f *fork) delay(hitsCall bool) Window {
	if f.missing == nil || !hitsCall || f.instead(f.pivot) == nil {
		return f.between("is held up", entry{f.missing, "does not come in time"})
	}
	late := entry{f.pivot, "done, but the reply is late"}
	if f.pivot.applied == 0 {
		late.fate = "hangs"
	}
	return f.turnedAway("if a call of "+f.pivot.Process+" is held up", late)
}

func (f *fork) afterError(failed *step) Window {
	fate := "fails: "
	if failed.applied > 0 {
		fate = "done, but "
	}
	return f.turnedAway("if a call of "+f.pivot.Process+" fails", entry{failed, fate + clip.To(timeline.Printable(failed.failure), 48)})
}

// turnedAway shows a call that has gone wrong, and what the goroutine has done in place of its
// next.
func (f *fork) turnedAway(title string, wrong entry) Window {
	if f.exits {
		title += ", and " + f.pivot.Process + " exits"
	}
	var entries []entry
	if f.done != nil && f.done.issued < wrong.issued {
		entries = append(entries, done(f.done))
	}
	entries = append(entries, wrong)
	instead := entry{f.instead(wrong.step), "comes next"}
	if instead.step != nil && instead.site() == wrong.site() {
		instead.fate = "sent again"
	}
	if f.missing != nil && f.missing.site() != wrong.site() && (instead.step == nil || f.missing.site() != instead.site()) {
		entries = append(entries, never(f.missing))
	}
	entries = append(entries, instead)
	opens, closes := wrong.step, instead.step
	if f.done != nil && f.missing != nil {
		opens, closes = cmp.Or(f.origin(), f.done), f.missing
	}
	return f.window(title, opens, closes, entries...).decidedBy(slices.Index(entries, wrong))
}

func (t *Trace) overtaken(opens, rival, closes *step) Window {
	who := rival.Process
	if who == closes.Process {
		who = "another goroutine"
	}
	title := fmt.Sprintf("if %s comes between two steps of %s", who, closes.Process)
	w := t.window(title, opens, closes, done(opens), entry{rival, "by " + who}, entry{closes, "goes ahead"})
	w.Key = "race " + opens.site()
	w.ChecksThenActs = opens.isRead()
	return w
}

// window returns the one that opens and closes identify. closes may be nil.
func (t *Trace) window(title string, opens, closes *step, entries ...entry) Window {
	w := Window{Title: title, Key: opens.site()}
	var common string
	if closes != nil {
		common = commonCaller(opens.lines, closes.lines)
	}
	if closes != nil && !closes.isReport() { // a handler's start and its end are in one window
		w.Key += "\n" + closes.site()
	}
	isRepeat := closes != nil && slices.Equal(opens.lines, closes.lines)
	for _, e := range entries {
		if e.step != nil {
			call := Call{Text: timeline.Printable(e.text), Fate: e.fate}
			call.At, call.Place = t.place(e.step, common, isRepeat)
			w.Calls = append(w.Calls, call)
		}
	}
	return w.decidedBy(len(w.Calls) - 1)
}

func (w Window) decidedBy(call int) Window {
	for i := range w.Calls {
		w.Calls[i].Decisive = i == call
	}
	return w
}
