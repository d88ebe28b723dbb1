package rival

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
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
		{"/teams/1/users/1", "", "", []string{"/teams/1/users/1", "/teams/1/users/2"}},
		{"/pay", "", `{"userId": 2, "amount": 1, "key": "from-an-answer"}`, []string{
			`/pay{"userId": 2, "amount": 1, "key": "from-an-answer"}`, `/pay{"userId": 1, "amount": 1, "key": "from-an-answer"}`,
		}},
		{"/a", "", `{"u": {"name" : "Z\"oe"}, "password": "x"}`, []string{`/a{"u": {"name" : "Y\"oe"}, "password": "x"}`}},
		{"/a", "application/x-www-form-urlencoded", "mail=e%40x.io&again=e%40x.io", []string{"/amail=f%40x.io&again=f%40x.io"}},
		{"/a", "multipart/form-data; boundary=b", fmt.Sprintf(part, "ada"), []string{"/a" + fmt.Sprintf(part, "adb")}},
		{"/a?name=ada&seat=c7", "", "", []string{"/a?name=adb&seat=c8", "/a?name=adb&seat=c7", "/a?name=ada&seat=c8"}},
		{"/a/%zz?&=&name", "", `{"name": `, []string{`/a/%zz?&=&name{"name": `}},
	} {
		step := Request{c.target, c.body, http.Header{"Content-Type": {c.kind}, "Idempotency-Key": {"k1"}}}
		var got []string
		for _, recipe := range Derive(Evidence{step, "Location: /from-an-answer", before, after}) {
			if recipe.IsFurther {
				continue
			}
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

func TestEachValueCanBeTheSharedOne(t *testing.T) {
	after := rowsOf("seats", `{"user": "ada", "seat": "c7", "hall": "east", "day": "friday", "member": 7}`)
	for target, want := range map[string][]string{
		"/a?user=ada&seat=c7&hall=east&day=friday&member=7": {"other-values", "same-seat", "same-hall", "same-day", "same-user"},
		"/a?member=7&seat=c7":                               {"other-values", "other-values-with-numbers", "same-seat-with-numbers", "same-member-with-numbers"},
	} {
		var got []string
		for _, recipe := range Derive(Evidence{Request: Request{Target: target}, After: after}) {
			got = append(got, recipe.Name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestSiblingWithABinaryKeyIsSpelledAsInTheRequest(t *testing.T) {
	const ada, bob = "3f2b8c1e-7a44-4d09-9b1d-5e6f70819a2b", "c91d04aa-16be-4f73-8c55-0d2e3f4a5b6c"
	binary := func(id string) string { return `{"id": "\\x` + strings.ReplaceAll(id, "-", "") + `"}` }
	before := rowsOf("owners", binary(ada), binary(bob))
	step := Request{Target: "/owners/" + ada}
	if got := Derive(Evidence{Request: step, Before: before})[0].Apply(step, before).Target; got != "/owners/"+bob {
		t.Error(got)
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
