package outcome

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// rows takes a JSON object for each record, or a table's name and then that object.
func rows(texts ...string) (records []state.Record) {
	for _, text := range texts {
		i := strings.IndexByte(text, '{')
		r := state.New(state.Row, "t")
		if i > 0 {
			r.Source = text[:i]
		}
		r.Set("", text[i:])
		records = append(records, r)
	}
	return records
}

// setting is what a run of a test's program depends on.
type setting struct {
	random, schedule int
	start            time.Time
}

func (s setting) id(name string) string {
	return fmt.Sprintf("%s_%d%x", name, s.random, len(name)*7919)
}

func (s setting) time(after time.Duration) string { return s.start.Add(after).Format(time.RFC3339) }

// faulty is the setting of a run that no sample has had.
var faulty = setting{random: 9, start: start}

// learned is a program with its form.
type learned struct {
	*Form
	Reference
	before *Snapshot
}

func learn(program func(setting) []state.Record, before []state.Record, ignored *Ignored) learned {
	sample := func(axis Axis, s setting) Sample {
		return Sample{Listing{Records: program(s), Start: s.start, Lasted: time.Minute}, axis}
	}
	form, references := Learn([][]Sample{{
		sample(Plain, setting{1, 0, start}),
		sample(Random, setting{2, 0, start}),
		sample(Random, setting{3, 0, start}),
		sample(Clock, setting{1, 0, start.Add(97 * time.Second)}),
		sample(Clock, setting{1, 0, start.Add(211 * time.Second)}),
		sample(Schedule, setting{1, 1, start}),
	}}, ignored)
	return learned{form, references[0], form.Apply(Listing{Records: before})}
}

func (l learned) compare(records []state.Record) Outcome {
	return l.Compare(l.before, l.Ends[0], l.Apply(Listing{Records: records, Start: start, Lasted: time.Minute}))
}

func (l learned) expect(t *testing.T, records []state.Record, want string) Outcome {
	t.Helper()
	got := l.compare(records)
	if got.Line() != want {
		t.Errorf("got %q, want %q", got.Line(), want)
	}
	var a Approvals
	ending := Ending{Outcome: got, Causes: []Cause{NoFault}}
	if err := a.Parse("approve " + ending.Line()); len(got) > 0 && (err != nil || a.Judge(ending).Status != Approved) {
		t.Errorf("%q cannot be approved: %v", got.Line(), err)
	}
	return got
}

const prior1, prior2 = `{"id": "a1", "cents": 1}`, `{"id": "a2", "cents": 2}`

func order(s setting, more string) string {
	return fmt.Sprintf(`{"id": %q, "at": %q, "status": "paid", "tries": 1, "password": "old", "body": "{\"at\": \"%[2]s\", \"n\": 1}"%s}`,
		s.id("ord"), s.time(time.Second), more)
}

func TestDifferencesAreToldInTheUsersWords(t *testing.T) {
	var a Approvals
	if err := a.Add(Ignore, "t.note*"); err != nil {
		t.Fatal(err)
	}
	l := learn(func(s setting) []state.Record { return rows(prior1, prior2, order(s, "")) }, rows(prior1, prior2), &a.Ignored)
	if ids, times, unchecked := l.Normalized(); fmt.Sprint(ids, times, unchecked) != "[t.id] [t.at t.body.at] []" {
		t.Error(ids, times, unchecked)
	}
	changed := func(more string) []state.Record { return rows(prior1, prior2, order(faulty, ","+more)) }
	for _, c := range []struct {
		got  []state.Record
		want string
	}{
		{changed(`"notes": "x"`), ""},
		{changed(`"status": "paying"`), `t.status is "paying", not "paid"`},
		{changed(`"tries": 2`), "t.tries is higher"},
		{changed(`"tries": 7`), "t.tries is higher"},
		{changed(`"at": null`), "t.at is not set"},
		{changed(`"at": "2026-01-01 01:00:40+01"`), ""},
		{changed(`"at": "2026-01-31T00:00:01Z"`), "t.at is later"},
		{changed(`"at": "2025-12-31T23:00:01Z"`), "t.at is earlier"},
		{changed(`"id": ""`), "t.id is not set"},
		{changed(`"id": "ord_0"`), "t.id has another value"},
		{changed(`"id": "ord_unknown"`), "t.id has another value"},
		{changed(`"error": "dial 10.0.0.1: timeout"`), "t.error is set"},
		{changed(`"body": {"at": "2026-01-01T00:00:09Z", "n": 0}`), "t.body.n is lower"},
		{changed(`"password": "hunter"`), "t.password has another value"},
		{changed(`"status": "sk_live_4eC39; # \u001b[2J"`), "t.status has another value"},
		{changed(`"tries": 2, "status": "failed", "at": null, "error": "x"`), `t.status is "failed", not "paid" and at is not set and error is set and more`},
		{rows(prior1, prior2), `t lacks its row with status "paid"`},
		{rows(prior1, order(faulty, "")), "t has lost an earlier row"},
		{rows(prior1, prior2, order(faulty, ""), order(setting{8, 0, start}, "")), `t repeats its row with status "paid"`},
		{rows(prior1, prior2, order(faulty, ""), `{"status": "failed", "code": "kqzmxw"}`), `t has another row with status "failed"`},
		{rows(prior1, prior2, `{"id": "b", "status": "new", "tries": 0}`), `t lacks its row with status "paid"; t has another row with status "new"`},
		{rows(`{"id": "a1", "cents": 2}`, `{"id": "a2", "cents": 3}`, order(faulty, "")), "t.cents is higher"},
		{rows(`{"id": "a1", "cents": 2}`, `{"id": "a2", "cents": 1}`, order(faulty, "")), "t.cents is higher; t.cents is lower"},
	} {
		diff := strings.Join(l.expect(t, c.got, c.want).Diff(), "\n")
		if strings.Contains(diff, "hunter") || strings.Contains(diff, "\x1b") {
			t.Errorf("%q is printed", diff)
		}
	}
	if diff := l.expect(t, changed(`"error": ""`), "t.error is not set").Diff(); !slices.Equal(diff, []string{"- t.error: null", `+ t.error: ""`}) {
		t.Errorf("an empty text is shown as %q", diff)
	}
	if diff := l.expect(t, changed(`"status": ""`), "t.status is not set").Diff(); !slices.Contains(diff, `+ t.status: ""`) {
		t.Errorf("a text that has become empty is shown as %q", diff)
	}
}

func TestLosingSomeRecordsIsNotLosingAll(t *testing.T) {
	all := []string{`{"n": 1}`, `{"n": 2}`, `{"n": 3}`}
	l := learn(func(setting) []state.Record { return rows(all...) }, nil, nil)
	for kept, want := range []string{"t lacks all its rows", "t lacks several of its rows", "t lacks one of its rows"} {
		l.expect(t, rows(all[:kept]...), want)
	}
}

func TestAnIDIsComparedByWhatItRefersTo(t *testing.T) {
	shop := func(s setting, paid, link string) []state.Record {
		return rows(
			fmt.Sprintf(`orders{"id": %q, "item": "tea"}`, s.id("a")),
			fmt.Sprintf(`orders{"id": %q, "item": "milk"}`, s.id("a")+"b"),
			fmt.Sprintf(`payments{"order": %q, "cents": 5}`, paid),
			fmt.Sprintf(`mails{"text": "See https://shop.example/r/%s."}`, link))
	}
	l := learn(func(s setting) []state.Record { return shop(s, s.id("a"), s.id("a")) }, nil, nil)
	own := faulty.id("a")
	l.expect(t, shop(faulty, own, own), "")
	l.expect(t, shop(faulty, own+"b", own), "payments.order refers to another record")
	l.expect(t, shop(faulty, own, "a_77777"), "mails.text does not match orders.id")
}

func TestItemsArePairedByWhatTheyAre(t *testing.T) {
	const a, b = `{"name": "a", "grams": 5, "city": "Oslo"}`, `{"name": "b", "grams": 7, "city": "Rome"}`
	list := func(items ...string) []state.Record {
		return rows(`{"to": "x", "parcels": [` + strings.Join(items, ",") + `]}`)
	}
	l := learn(func(setting) []state.Record { return list(a, b) }, nil, nil)
	l.expect(t, list(b, a), "")
	l.expect(t, list(b), "t.parcels lacks an item")
	l.expect(t, list(), "t.parcels lacks all its items")
	l.expect(t, list(a, b, b), "t.parcels repeats an item")
	l.expect(t, list(strings.Replace(b, "7", "9", 1), a), "t.parcels.grams is higher")
}

func TestProtobufIsDecodedButRandomBytesAreNot(t *testing.T) {
	job := func(s setting, tries uint64, token string) []state.Record {
		r := state.New(state.Message, "jobs")
		message := binary.AppendUvarint(append([]byte("\x0a\x04mail"), 2<<3), tries)
		r.Set("", string(binary.AppendUvarint(append(message, 3<<3), uint64(s.start.Unix()))))
		r.Set("nonce", token)
		return []state.Record{r}
	}
	l := learn(func(s setting) []state.Record { return job(s, 1, fmt.Sprint("\xff\xff", s.random)) }, nil, nil)
	later := setting{start: start.Add(time.Second)}
	l.expect(t, job(later, 1, "\x08\x01\x10\x02"), "")
	l.expect(t, job(later, 2, "\xfe\x01\x02"), "jobs.value.2 is higher")
}

func TestWhatCannotBeNormalizedIsNamed(t *testing.T) {
	l := learn(func(s setting) []state.Record {
		idled := int(s.start.Sub(start) / time.Minute)
		beats := slices.Repeat([]string{`beats{"ok": true}`}, idled)
		return rows(append(beats, fmt.Sprintf(`{"polls": %d, "noise": %q, "total": %d}`, idled, strings.Repeat("x;", s.random), 3-s.schedule))...)
	}, nil, nil)
	if _, _, unchecked := l.Normalized(); !slices.Equal(unchecked, []string{"beats", "t.noise", "t.polls"}) {
		t.Errorf("not checked: %q", unchecked)
	}
	if len(l.Races) != 1 || l.Races[0].Line() != "t.total is lower" || len(l.Ends) != 2 {
		t.Errorf("races: %v", l.Races)
	}
}

func TestHeadlineFitsOneLine(t *testing.T) {
	var all []Difference
	for i := range 20 {
		all = append(all, Difference{Line: fmt.Sprintf("table_%02d lacks its row", i)})
	}
	long := Outcome{{Line: strings.Repeat("ü", 300)}}
	if got := Of(all...).Headline(); len(got) > 160 || !strings.HasSuffix(got, "its row; and 14 more") || len([]rune(long.Headline())) > 160 {
		t.Error(got)
	}
}

func TestLongHeadlineHidesNoClause(t *testing.T) {
	failed := Difference{Class: Failed, Line: "the flow fails with " + strings.Repeat("x", 100), Brief: "the flow fails"}
	lost := Difference{Class: Missing, Line: "POST mail.example/" + strings.Repeat("y", 100) + " is missing"}
	stuck := Difference{Class: Changed, Line: `jobs.status is "running", not "done"`, Diff: []string{"- jobs.sent: 5"}}
	o := Of(failed, lost, stuck)
	if got, want := o.Headline(), "the flow fails; "+lost.Line+"; and 1 more"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := o.Diff(), []string{"and " + stuck.Line, "- jobs.sent: 5"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestGeneralNamesHaveNoIDsOrTokens(t *testing.T) {
	for name, want := range map[string]string{
		"/v2/orders/17/pay": "/v2/orders/*/pay",
		"job:0b1e6f3a-abcd-4ebf-8f00-abcdefabcdef:state": "job:*:state",
		"/bot123:AAHdqTcvCH1vGWJ/sendMessage":            "/*:*/sendMessage",
		"a b;c":                                          "a_b_c",
	} {
		if got := state.General(name); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestReferenceTellsNewRowsFromChangedOnes(t *testing.T) {
	l := learn(func(setting) []state.Record {
		return rows(`{"id": 1, "status": "paid"}`, `{"id": 2, "status": "debit"}`, `{"id": 3, "status": "credit"}`)
	}, rows(`{"id": 1, "status": "open"}`), nil)
	want := []string{`t.status is "paid", not "open"`, `t: 1 new row with status "credit"`, `t: 1 new row with status "debit"`}
	if got := l.Describe(l.before, l.Ends[0]); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestLostCallIsMoreUrgentThanASavedRead(t *testing.T) {
	without := func(kind state.Kind, source, want string) Outcome {
		return learn(func(setting) []state.Record { return []state.Record{state.New(kind, source)} }, nil, nil).expect(t, nil, want)
	}
	call := without(state.Call, "POST bank/pay", "POST bank/pay is missing")
	row := without(state.Row, "t", "t lacks its row")
	read := without(state.Read, "GET bank/rates", "GET bank/rates is not called")
	if Worse(call, row) >= 0 || Worse(row, read) >= 0 {
		t.Error(call, row, read)
	}
}

// Only the first workload has a run in which the row of the first start gets another number.
func TestIDStaysOneInAWorkloadWithFewerVariations(t *testing.T) {
	sample := func(axis Axis, id string) Sample {
		return Sample{Listing: Listing{Records: rows(`{"id": ` + id + `}`)}, Axis: axis}
	}
	few := []Sample{sample(Plain, "1"), sample(Random, "1")}
	all := append(slices.Clone(few), sample(Random, "1001"))
	form, references := Learn([][]Sample{all, few}, nil)
	if ids, _, unchecked := form.Normalized(); len(ids) != 1 || len(unchecked) > 0 || len(references[0].Races) > 0 {
		t.Error(ids, unchecked, references[0].Races)
	}
}

func TestSequencesThatCountAlikeInOneWorkloadAreNotLinked(t *testing.T) {
	sample := func(axis Axis, user, page int, at time.Duration) Sample {
		row := func(table string, id int) string {
			return fmt.Sprintf(`%s{"id": %d, "at": %q}`, table, id, start.Add(at).Format(time.RFC3339))
		}
		return Sample{Listing{Records: rows(row("users", user), row("pages", page)), Start: start.Add(at), Lasted: time.Minute}, axis}
	}
	fixed := []Sample{sample(Plain, 1, 1, 0), sample(Clock, 1, 1, time.Hour)}
	renumbered := append(slices.Clip(fixed), sample(Random, 501, 902, 0))
	form, _ := Learn([][]Sample{renumbered, fixed}, &Ignored{})
	if ids, _, unchecked := form.Normalized(); !slices.Equal(ids, []string{"pages.id", "users.id"}) || unchecked != nil {
		t.Errorf("the IDs are %q, and %q are not checked", ids, unchecked)
	}
}

func TestTimeIsNoConstantMerelyBecauseAWorkloadHasOneClock(t *testing.T) {
	sample := func(axis Axis, begins time.Duration, user string) Sample {
		s := setting{start: start.Add(begins)}
		row := fmt.Sprintf(`{"name": %q, "seen": %q}`, user, s.time(time.Second))
		return Sample{Listing{Records: rows(row, `{"name": "root", "seen": "2020-01-01T00:00:00Z"}`), Start: s.start, Lasted: time.Minute}, axis}
	}
	samples := [][]Sample{
		{sample(Plain, time.Second, "bob")},
		{sample(Plain, 0, "ada"), sample(Clock, time.Hour, "ada")},
	}
	differences := func(ignored *Ignored, got Listing) string {
		form, references := Learn(samples, ignored)
		return form.Compare(nil, references[0].Ends[0], form.Apply(got)).Line()
	}
	later := sample(Plain, 5*time.Second, "bob").Listing
	if got := differences(nil, later); got != "" {
		t.Errorf("a later run differs: %s", got)
	}
	later.Records[1] = rows(`{"name": "root", "seen": "2026-01-01T00:00:06Z"}`)[0]
	if differences(nil, later) == "" {
		t.Error("a time that is the same with every clock is not compared")
	}
}

func TestColumnThatAWorkloadWithOneClockHasLeftUncheckedStaysSo(t *testing.T) {
	expiring := func(begins, after time.Duration) Listing {
		s := setting{start: start.Add(begins)}
		return Listing{Records: rows(fmt.Sprintf(`{"expires": %q}`, s.time(after))), Start: s.start, Lasted: time.Minute}
	}
	const month = 30 * 24 * time.Hour
	plain := Sample{expiring(0, month), Plain}
	form, references := Learn([][]Sample{{plain, {expiring(time.Hour, month), Clock}}, {plain}}, nil)
	if _, _, unchecked := form.Normalized(); !slices.Equal(unchecked, []string{"t.expires"}) {
		t.Errorf("the unchecked columns are %q", unchecked)
	}
	if got := form.Compare(nil, references[0].Ends[0], form.Apply(expiring(time.Second, 2*month))); len(got) > 0 {
		t.Errorf("a run differs in it: %s", got.Line())
	}
}
