package rival

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

func rowsOf(source string, texts ...string) (all []state.Record) {
	for _, text := range texts {
		all = append(all, state.Record{Kind: state.Row, Source: source, Values: []state.Value{{Text: text}}})
	}
	return all
}

func TestRivalsVaryWhatIsMadeUpAndKeepWhatExists(t *testing.T) {
	before := slices.Concat(rowsOf("codes", `{"code": "welcome"}`), rowsOf("teams", `{"id": 1}`),
		rowsOf("users", `{"id": 1, "role": "owner"}`, `{"id": 2, "role": "owner"}`, `{"id": 3, "role": "guest"}`))
	after := slices.Concat(before, rowsOf("seats", `{"seat": "c7", "by": "ada"}`))
	const part = "--b\r\nContent-Disposition: form-data; name=\"name\"\r\n\r\n%s\r\n--b--"
	for _, c := range []struct {
		target, kind, body string
		want               []string
	}{
		{"/join/ada?code=welcome", "", "", []string{"/join/adb?code=welcome"}},
		{"/teams/1/users/1", "", "", []string{"/teams/1/users/2"}},
		{"/pay", "", `{"userId": 2, "amount": 1, "key": "from-an-answer"}`, []string{`/pay{"userId": 1, "amount": 1, "key": "from-an-answer"}`}},
		{"/a", "", `{"u": {"name" : "Z\"oe"}, "password": "x"}`, []string{`/a{"u": {"name" : "Y\"oe"}, "password": "x"}`}},
		{"/a", "application/x-www-form-urlencoded", "mail=e%40x.io&again=e%40x.io", []string{"/amail=f%40x.io&again=f%40x.io"}},
		{"/a", "multipart/form-data; boundary=b", fmt.Sprintf(part, "ada"), []string{"/a" + fmt.Sprintf(part, "adb")}},
		{"/a?name=ada&seat=c7", "", "", []string{"/a?name=adb&seat=c8", "/a?name=adb&seat=c7", "/a?name=ada&seat=c8"}},
		{"/a/%zz?&=&name", "", `{"name": `, nil},
	} {
		step := Request{c.target, c.body, http.Header{"Content-Type": {c.kind}, "Idempotency-Key": {"k1"}}}
		var got []string
		for _, recipe := range Derive(Evidence{step, "Location: /from-an-answer", before, after}) {
			other := recipe.Apply(step, before)
			got = append(got, other.Target+other.Body)
			if other.Header.Get("Idempotency-Key") != "k2" {
				t.Errorf("%s has the headers %v", recipe, other.Header)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestSiblingIsFoundAgainUnderAnotherID(t *testing.T) {
	users := func(ids ...string) (all []state.Record) {
		for i, name := range []string{"ada", "bob", "cy"} {
			all = append(all, rowsOf("users", fmt.Sprintf(`{"id": %q, "name": %q}`, ids[i], name))...)
		}
		return all
	}
	recipe := Derive(Evidence{Request: Request{Target: "/users/x1"}, Before: users("x1", "x2", "x3")})[0]
	later := users("y1", "y2", "y3")
	slices.Reverse(later)
	if got := recipe.Apply(Request{Target: "/users/y1"}, later).Target; got != "/users/y3" {
		t.Error(got)
	}
}

func TestVariedValueKeepsItsFormat(t *testing.T) {
	for value, want := range map[string]string{
		"ada.pds.test": "adb.pds.test", "2026-03-09": "2026-03-08", "https://a.io/x/": "https://a.io/y/", "ab12cdef-00": "ab12cdee-00", "名": "名2",
	} {
		if got := vary(value); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
