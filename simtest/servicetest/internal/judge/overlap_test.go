package judge

// The rule for two overlapping requests, on written observations.

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// written is an application, by what it does one request after the other. In its rows and answers,
// $1 is the user who comes first, and $2 the other. An answer is a status and a body.
type written struct {
	start, alone, both []string
	first, second      string
}

// result is how the requests of ada and bob have ended when they overlapped.
type result struct {
	ada, bob string
	rows     []string
	// writes counts those that both have made to the table stock. A request alone makes one.
	writes     int
	hasRetried bool
}

func requestAt(name, answer string, from, to int) observed.Step {
	code, body, _ := strings.Cut(answer, " ")
	status, _ := strconv.Atoi(code)
	sent := observed.Copy{Released: history.Moment{Event: from}, Submitted: history.Moment{Event: from}, Answered: history.Moment{Event: to}, Tries: 1}
	s := observed.Step{Name: name, Route: "POST /take", Copies: []observed.Copy{sent}, Reply: history.Reply{Status: status, Body: body}}
	s.Answer.IsAccepted = status < 400
	if !s.Answer.IsAccepted {
		s.Answer.Refusal = status
		s.Copies[0].Status = status
	}
	return s
}

// listingOf takes a row of the table "call" for a call to an outside host.
func listingOf(rows []string, requests ...observed.Step) outcome.Listing {
	listing := run(nil, rows...).State
	listing.Records = append([]state.Record{}, listing.Records...)
	for i, r := range listing.Records {
		if r.Source == "call" {
			listing.Records[i].Kind = state.Call
		}
	}
	for _, s := range requests {
		listing.Records = append(listing.Records, s.Answer.Record(s.Name))
	}
	return listing
}

func writesToStock(count, at int) (calls []observed.Call) {
	for range count {
		calls = append(calls, observed.Call{Moment: history.Moment{Event: at}, Target: "stock", Writes: true, IsDurable: true})
	}
	return calls
}

func (w written) order(first, second string) *Reference {
	names := strings.NewReplacer("$1", first, "$2", second)
	fill := func(rows []string) (filled []string) {
		for _, row := range rows {
			filled = append(filled, names.Replace(row))
		}
		return filled
	}
	race := &observed.Race{Held: requestAt(first, names.Replace(w.first), 1, 5), Rival: requestAt(second, names.Replace(w.second), 10, 15)}
	race.Start = listingOf(w.start)
	race.Alone = listingOf(fill(w.alone), race.Held)
	plain := &observed.Observation{Race: race, State: listingOf(fill(w.both), race.Held, race.Rival), Calls: writesToStock(1, 2)}
	if !slices.Equal(w.alone, w.both) {
		plain.Calls = append(plain.Calls, writesToStock(1, 12)...)
	}
	return reference(inOrder, plain)
}

func (w written) judge(r result, overlap scene.Overlap, control Control) outcome.Outcome {
	l := libraryOf(w.order("ada", "bob"), w.order("bob", "ada"))
	race := &observed.Race{Held: requestAt("ada", r.ada, 1, 15), Rival: requestAt("bob", r.bob, 3, 8), Calls: writesToStock(r.writes, 4)}
	if r.hasRetried {
		race.Held.Copies[0].Tries++
	}
	got := &observed.Observation{Race: race, State: listingOf(r.rows, race.Held, race.Rival), Disturbance: observed.Disturbance{HasFault: true}}
	return l.Judge(got, scene.References{AnyOf: inOrder, Overlap: &overlap, ExcusesHold: true}, control).End
}

var (
	twoUsers   = scene.Overlap{IsContest: true, Rival: scene.AnotherUser}
	neighbours = scene.Overlap{}
)

func rows(all ...string) []string { return all }

func of(table, user string) string { return table + ` {"id": "` + user + `"}` }

func stock(count string) string { return `stock {"id": 1, "n": ` + count + `}` }

// code has one use. Each request is logged.
func code(success, refusal string) written {
	won := rows(stock("0"), of("accounts", "$1"), of("call", "$1"), of("log", "$1"))
	return written{rows(stock("1")), won, append(slices.Clip(won), of("log", "$2")), success, refusal}
}

// shop sells to both, and logs each request.
func shop(first, second string) written {
	alone := rows(stock("9"), of("sales", "$1"), of("log", "$1"))
	return written{rows(stock("10")), alone, rows(stock("8"), of("sales", "$1"), of("sales", "$2"), of("log", "$1"), of("log", "$2")), first, second}
}

// with adds a row that no order changes.
func (w written) with(row string) written {
	for _, rows := range []*[]string{&w.start, &w.alone, &w.both} {
		*rows = append(slices.Clip(*rows), row)
	}
	return w
}

// logged adds the log of both requests.
func logged(all ...string) []string { return append(all, of("log", "ada"), of("log", "bob")) }

func TestOverlapIsJudgedByItsOrders(t *testing.T) {
	const ok, thanks, sorry, allowed = "200 ", "200 <p>thanks</p>", "200 <p>sorry</p>", outcome.Anomaly(0)
	bobWins := logged(stock("0"), of("accounts", "bob"), of("call", "bob"))
	bothWin := append(slices.Clip(bobWins), of("accounts", "ada"), of("call", "ada"))
	loserPays := append(slices.Clip(bobWins), of("call", "ada"))
	sold := func(left string) []string { return logged(stock(left), of("sales", "ada"), of("sales", "bob")) }
	soldToBob := rows(stock("9"), of("sales", "bob"), of("log", "bob"))
	flag := written{rows(stock("1")), rows(stock("0")), rows(stock("0")), thanks, sorry}
	bin := func(id, count string) string { return `stock {"id": ` + id + `, "n": ` + count + `}` }
	bins := written{rows(bin("1", "10"), bin("2", "10")), rows(bin("1", "9"), bin("2", "10")), rows(bin("1", "8"), bin("2", "10")), ok, ok}
	card := func(user, place string) string { return `cards {"id": "` + user + `", "place": ` + place + `}` }
	cards := written{nil, rows(card("$1", "1")), rows(card("$1", "1"), card("$2", "2")), ok, ok}
	tag := written{nil, rows(`tags {"uses": 1}`), rows(`tags {"uses": 2}`), ok, ok}
	posted := rows(of("posts", "$1"), of("tags", "$1"))
	tagged := written{nil, posted, append(slices.Clip(posted), of("posts", "$2"), of("tags", "$2")), `201 {"tags": 1}`, `201 {"tags": 1}`}
	counting := shop(`200 {"left": 9}`, `200 {"left": 8}`)
	misses := func(count string) string { return `shops {"id": 1, "n": ` + count + `}` }
	ticket := func(id, owner string) string { return `stock {"id": ` + id + `, "owner": "` + owner + `"}` }
	tickets := written{rows(ticket("1", ""), ticket("2", "")), rows(ticket("1", "$1"), ticket("2", "")), rows(ticket("1", "$1"), ticket("2", "$2")), ok, ok}
	counted := shop(ok, ok).with(misses("0"))
	for _, c := range []struct {
		name    string
		app     written
		got     result
		overlap scene.Overlap
		want    outcome.Anomaly
	}{
		{"an order", code(thanks, sorry), result{ada: sorry, bob: thanks, rows: bobWins}, twoUsers, allowed},
		{"a second success by its status", code(ok, "422 "), result{ada: ok, bob: ok, rows: bothWin}, twoUsers, outcome.SecondSuccess},
		{"by a page", code(thanks, sorry), result{ada: thanks, bob: thanks, rows: bothWin}, twoUsers, outcome.SecondSuccess},
		{"by a code", code(`200 {"code": 0}`, `200 {"code": 7}`), result{ada: `200 {"code": 0}`, bob: `200 {"code": 0}`, rows: bothWin}, twoUsers, outcome.SecondSuccess},
		{"that is skipped silently", code(ok, ok), result{ada: ok, bob: ok, rows: bothWin}, twoUsers, outcome.SecondSuccess},
		{"that only the answers show", flag, result{ada: thanks, bob: thanks, rows: flag.both}, twoUsers, outcome.SecondSuccess},
		{"a record that both create", tag, result{ada: ok, bob: ok, rows: rows(`tags {"uses": 1}`, `tags {"uses": 1}`)}, twoUsers, outcome.SecondSuccess},
		{"a loser that pays", code(ok, "409 "), result{ada: "409 ", bob: ok, rows: loserPays}, twoUsers, outcome.EffectOfLoser},
		{"and is refused by a page", code(thanks, sorry), result{ada: sorry, bob: thanks, rows: loserPays}, twoUsers, outcome.EffectOfLoser},
		{"a loser with another status", code(ok, "422 "), result{ada: "409 ", bob: ok, rows: bobWins}, twoUsers, outcome.PlainOverlap},
		{"a loser that notes its failure", code(ok, "401 "), result{ada: "401 ", bob: ok, rows: append(slices.Clip(bobWins), of("accounts", "failure"))}, twoUsers, outcome.PlainOverlap},
		{"a lost update", shop(ok, ok), result{ada: ok, bob: ok, rows: sold("9"), writes: 2}, twoUsers, outcome.LostUpdate},
		{"with mixed answers", counting, result{ada: counting.first, bob: counting.first, rows: sold("9"), writes: 2}, twoUsers, outcome.LostUpdate},
		{"after a retry", shop(ok, ok), result{ada: ok, bob: ok, rows: sold("9"), writes: 2, hasRetried: true}, twoUsers, outcome.LostUpdate},
		{"that is skipped silently", shop(ok, ok), result{ada: ok, bob: ok, rows: sold("9"), writes: 1}, twoUsers, outcome.LostUpdate},
		{"a conflict that a page tells", shop(thanks, thanks), result{ada: sorry, bob: thanks, rows: soldToBob, writes: 1}, twoUsers, outcome.PlainOverlap},
		{"and that it notes", shop(thanks, thanks), result{ada: sorry, bob: thanks, rows: append(slices.Clip(soldToBob), of("conflicts", "ada")), writes: 1}, twoUsers, outcome.PlainOverlap},
		{"half of the work, with a new answer", tagged, result{ada: `201 {"tags": 0}`, bob: tagged.first, rows: rows(of("posts", "ada"), of("posts", "bob"), of("tags", "bob")), writes: 1}, twoUsers, outcome.LostUpdate},
		{"a wrong total in the answer", counting, result{ada: `200 {"left": 7}`, bob: counting.first, rows: sold("7"), writes: 2}, neighbours, outcome.LostUpdate},
		{"a refusal in other words", code(thanks, sorry), result{ada: "200 <p>too late</p>", bob: thanks, rows: bobWins}, twoUsers, outcome.PlainOverlap},
		{"a copy with the first answer", flag, result{ada: thanks, bob: thanks, rows: flag.both}, scene.Overlap{IsContest: true, Rival: scene.Itself}, outcome.PlainOverlap},
		{"an abort", shop(ok, ok), result{ada: "409 ", bob: ok, rows: soldToBob}, twoUsers, allowed},
		{"with a status that asks for no retry", shop(ok, ok), result{ada: "404 ", bob: ok, rows: soldToBob}, neighbours, outcome.PlainOverlap},
		{"that some order gives", code(ok, "422 "), result{ada: "422 ", bob: "422 ", rows: rows(stock("1"))}, twoUsers, allowed},
		{"a loser that takes nothing", tickets, result{ada: ok, bob: ok, rows: rows(ticket("1", "bob"), ticket("2", "")), writes: 2}, twoUsers, outcome.PlainOverlap},
		{"an abort of a neighbour", shop(ok, ok), result{ada: "409 ", bob: ok, rows: soldToBob}, neighbours, allowed},
		{"of both", shop(ok, ok), result{ada: "409 ", bob: "409 ", rows: rows(stock("10"))}, twoUsers, allowed},
		{"that is logged", shop(ok, ok), result{ada: "409 ", bob: ok, rows: logged(stock("9"), of("sales", "bob"))}, twoUsers, outcome.PlainOverlap},
		{"that is counted", counted, result{ada: "409 ", bob: ok, rows: append(slices.Clip(soldToBob), misses("1"))}, twoUsers, outcome.PlainOverlap},
		{"that is charged", counted, result{ada: "409 ", bob: ok, rows: append(slices.Clip(soldToBob), misses("900"))}, twoUsers, outcome.EffectOfLoser},
		{"a conflict that a page tells, and that is counted", counted, result{ada: sorry, bob: ok, rows: append(slices.Clip(soldToBob), misses("1")), writes: 1}, twoUsers, outcome.PlainOverlap},
		{"that has lowered the stock", shop(ok, ok), result{ada: "409 ", bob: ok, rows: logged(stock("8"), of("sales", "bob"))}, twoUsers, outcome.EffectOfLoser},
		{"a retry that stays refused", shop(ok, ok), result{ada: "409 ", bob: ok, rows: soldToBob, hasRetried: true}, neighbours, outcome.EffectOfLoser},
		{"a retry that is logged", shop(ok, ok), result{ada: ok, bob: ok, rows: append(sold("8"), of("log", "ada")), hasRetried: true}, twoUsers, outcome.PlainOverlap},
		{"a locked row that is skipped", bins, result{ada: ok, bob: ok, rows: rows(bin("1", "9"), bin("2", "9")), writes: 2}, twoUsers, outcome.PlainOverlap},
		{"one position for two", cards, result{ada: ok, bob: ok, rows: rows(card("ada", "1"), card("bob", "1"))}, twoUsers, outcome.PlainOverlap},
		{"for two steps of one user", cards, result{ada: ok, bob: ok, rows: rows(card("ada", "1"), card("bob", "1"))}, neighbours, outcome.LostUpdate},
		{"one count in both answers", counting, result{ada: counting.second, bob: counting.second, rows: sold("8"), writes: 2}, twoUsers, outcome.PlainOverlap},
		{"a page with the elapsed time", shop("200 took 0s", "200 took 0s"), result{ada: "200 took 1.5s", bob: "200 took 0s", rows: sold("8")}, twoUsers, allowed},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := c.app.judge(c.got, c.overlap, Control{})
			anomaly := allowed
			if slices.ContainsFunc(got, func(d outcome.Difference) bool { return d.Tolerated == "" }) {
				anomaly = got[0].Anomaly
			}
			if anomaly != c.want || (c.want == allowed && len(got) > 0) {
				t.Errorf("got the anomaly %d, want %d: %s", anomaly, c.want, got.Line())
			}
		})
	}
}

func TestFieldThatTheHoldChangesIsNotCompared(t *testing.T) {
	const quick, slow = `200 {"took": 0}`, `200 {"took": 1000}`
	app := shop(quick, quick)
	got := result{ada: slow, bob: quick, rows: logged(stock("8"), of("sales", "ada"), of("sales", "bob"))}
	control := twoUsers
	control.IsControl = true
	ofHold := app.judge(got, control, Control{})
	wantKinds(t, ofHold, outcome.OtherReply)
	got.bob = slow // it has waited for a lock
	wantKinds(t, app.judge(got, twoUsers, Control{}), outcome.OtherReply)
	wantKinds(t, app.judge(got, twoUsers, Control{Control: history.Control{OfHold: ofHold.Clauses()}}))
}
