package mongosim

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// The cases are those where PCRE (pcre2pattern(3)) differs from Go's regexp.
func TestRegularExpressionsFollowPCRE(t *testing.T) {
	for _, row := range []struct {
		pattern, options string
		yes, no          []string
	}{
		{`^abc$`, "", []string{"abc", "abc\n"}, []string{"abc\n\n", "abcd"}},
		{`^(abc$)`, "", []string{"abc", "abc\n"}, []string{"abc\nd"}},
		{`^b$`, "m", []string{"a\nb\nc"}, []string{"a\nbb"}},
		{`(?m)^b$`, "", []string{"a\nb\nc"}, nil},
		{`^a\sb$`, "", []string{"a b", "a\vb", "a\tb"}, []string{"ab", "a\u00a0b"}},
		{`^[\sx]+$`, "", []string{"x\v x"}, []string{"y"}},
		{`^\S+$`, "", []string{"aé"}, []string{"a\vb", "a b"}},
		{`^[\S]+$`, "", []string{"a!~é"}, []string{"a\vb", "a b"}},
		{`^a(?=b)`, "", []string{"ab"}, []string{"ac"}},
		{`^(?!admin)\w+$`, "", []string{"user"}, []string{"admin1", "é"}},
		{`(?<=x)y`, "", []string{"xy"}, []string{"y"}},
		{`^(\w+) \1$`, "", []string{"so so"}, []string{"so no"}},
		{`^a++b`, "", []string{"aab"}, []string{"b"}},
		{`a++a`, "", nil, []string{"aaa"}},
		{`a b # a comment`, "x", []string{"ab"}, []string{"a b"}},
		{`^[]$]+$`, "", []string{"]$"}, []string{"a"}},
		{`^[^]$]+$`, "", []string{"a"}, []string{"]", "$"}},
		{`^[[:alpha:]$]+$`, "", []string{"a$b"}, []string{"1"}},
		{`^\$5\.00$`, "", []string{"$5.00"}, []string{"5.00"}},
		{`É`, "i", []string{"é"}, nil},
	} {
		compiled, err := bsonval.CompileRegex(row.pattern, row.options)
		if err != nil {
			t.Errorf("%s: %v", row.pattern, err)
			continue
		}
		for i, text := range append(row.yes, row.no...) {
			if got, err := compiled.Match(text); err != nil || got != (i < len(row.yes)) {
				t.Errorf("/%s/%s on %q: %v, %v", row.pattern, row.options, text, got, err)
			}
		}
	}
}

func TestAnOrdinaryPatternTakesLinearTime(t *testing.T) {
	compiled, err := bsonval.CompileRegex(`^(a+)+$`, "")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := compiled.Match(strings.Repeat("a", 100_000) + "!"); got || err != nil {
		t.Error(got, err)
	}
}
