package outcome

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

func rows(texts ...string) (records []state.Record) {
	for _, text := range texts {
		r := state.New(state.Row, "t")
		r.Set("", text)
		records = append(records, r)
	}
	return records
}

const prior1, prior2 = `{"id": "a1", "cents": 1}`, `{"id": "a2", "cents": 2}`

func order(id, more string) string {
	return fmt.Sprintf(`{"id": %q, "at": %[1]q, "status": "paid", "tries": 1, "password": "old", "body": "{\"at\": \"%[1]s\", \"n\": 1}"%s}`, id, more)
}

func TestDifferencesAreToldInTheUsersWords(t *testing.T) {
	masks := NewMasks([]string{"t.note*"})
	masks.Learn([][]state.Record{rows(prior1, prior2, order("x1", "")), rows(prior1, prior2, order("x2", "")), rows(prior1, prior2, order("x3", ""))})
	if got := masks.Names(); !slices.Equal(got, []string{"t.at", "t.body.at", "t.id"}) {
		t.Errorf("masked: %q", got)
	}
	reference := masks.Apply(rows(prior1, prior2, order("x1", "")))
	changed := func(more string) []state.Record { return rows(prior1, prior2, order("y9", ","+more)) }
	for _, c := range []struct {
		got  []state.Record
		want string
	}{
		{changed(`"notes": "x"`), ""},
		{changed(`"status": "paying"`), `t.status is "paying", not "paid"`},
		{changed(`"tries": 2`), "t.tries is higher"},
		{changed(`"tries": 7`), "t.tries is higher"},
		{changed(`"at": null`), "t.at is not set"},
		{changed(`"error": "dial 10.0.0.1: timeout"`), "t.error is set"},
		{changed(`"body": {"at": "z", "n": 0}`), "t.body.n is lower"},
		{changed(`"password": "hunter"`), "t.password has another value"},
		{changed(`"status": "sk_live_4eC39; # \u001b[2J"`), "t.status has another value"},
		{rows(prior1, prior2), `t lacks its row with status "paid"`},
		{rows(prior1, prior2, order("y1", ""), order("y2", "")), `t repeats its row with status "paid"`},
		{rows(prior1, prior2, order("y1", ""), `{"status": "failed"}`), `t has another row with status "failed"`},
		{rows(`{"id": "a1", "cents": 2}`, `{"id": "a2", "cents": 3}`, order("y1", "")), "t.cents is higher"},
	} {
		got := Compare(reference, masks.Apply(c.got))
		if got.Line() != c.want || strings.Contains(got.String(), "hunter") || strings.Contains(got.String(), "\x1b") {
			t.Errorf("got %q, want %q", got, c.want)
		}
		var a Approvals
		if err := a.Approve(got.Line()); err != nil || !a.Approves(got) {
			t.Errorf("%q cannot be approved: %v", got, err)
		}
	}
	if swapped := rows(`{"id": "a1", "cents": 2}`, `{"id": "a2", "cents": 1}`, order("y1", "")); len(Compare(reference, masks.Apply(swapped))) == 0 {
		t.Error("values that swap their rows are not noticed")
	}
}

func TestOnlyWhatTimeChangesIsMasked(t *testing.T) {
	const done, failed = `{"status": "done"}`, `{"status": "failed"}`
	for want, runs := range map[string][][]state.Record{
		"t": {rows(done), rows(done, done), rows(done, done, done)},
		"":  {rows(done), rows(failed, done), rows(done)},
	} {
		masks := NewMasks(nil)
		masks.Learn(runs)
		if got := strings.Join(masks.Growing(), " "); got != want || len(masks.Names()) > 0 {
			t.Errorf("got %q and the fields %q, want %q", got, masks.Names(), want)
		}
	}
}

func TestApprovalCoversOnlyItsOwnOutcome(t *testing.T) {
	lost := Difference{Class: Missing, Line: "orders lacks its row"}
	told := Difference{Class: Changed, Line: `orders.status is "a", not "b"`}
	var a Approvals
	if err := a.Parse("# why\n\n\tApprove  orders.status is “a”, not “b” ;orders lacks its row; # so\nignore POST mail.example/*\n"); err != nil {
		t.Fatal(err)
	}
	if !a.Approves(Of(lost, told)) || a.Approves(Of(lost)) || a.Approves(Of(lost, told, NotSettled)) || len(a.Ignored) != 1 {
		t.Errorf("%+v", a)
	}
}

func TestBadLineIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"allow x is missing":                "must begin with approve or ignore",
		"approve":                           "needs something",
		"approve t.n is higher (2, not 1)":  "is no difference",
		"ignore orders.tries, orders.error": "one table or field",
	} {
		if err := new(Approvals).Parse("\n" + line); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: want %q, got %v", line, want, err)
		}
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
	masks := NewMasks(nil)
	before := masks.Apply(rows(`{"id": 1, "status": "open"}`))
	after := masks.Apply(rows(`{"id": 1, "status": "paid"}`, `{"id": 2, "status": "debit"}`, `{"id": 3, "status": "credit"}`))
	want := []string{`t.status is "paid", not "open"`, `t: 1 new row with status "credit"`, `t: 1 new row with status "debit"`}
	if got := Describe(before, after); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestLostCallIsMoreUrgentThanASavedRead(t *testing.T) {
	without := func(kind state.Kind, source string) string {
		return Compare(NewMasks(nil).Apply([]state.Record{state.New(kind, source)}), nil).Line()
	}
	call, read := without(state.Call, "POST bank/pay"), without(state.Read, "GET bank/rates")
	if err := new(Approvals).Approve(read); err != nil || Urgency(call) <= Urgency(read) {
		t.Errorf("%q, %q: %v", call, read, err)
	}
}
