package fidelity

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// testCase is a list of commands that run on an empty database.
type testCase struct {
	name  string
	steps []step
	// plain cases only read and write the documents of collection c. They share it, which saves a
	// real server most of its time.
	plain bool
}

// step is one line of a case. The head of testdata/cases.txt explains the words.
type step struct {
	line    string
	words   []string
	command bson.D
}

func (s step) is(word string) bool { return slices.Contains(s.words, word) }

func (s step) session() string {
	if len(s.words) > 0 && strings.HasSuffix(s.words[0], ":") {
		return s.words[0]
	}
	return ""
}

var (
	stepWords = strings.Fields(
		"a: b: c: w: begin txn retry commit abort admin blocks join drain mark unordered")
	bareKey = regexp.MustCompile(`([{,] ?)([\w$][\w$.]*):`)
)

func parseStep(t testing.TB, line string) step {
	words, body, hasBody := strings.Cut(line, "{")
	s := step{line: line, words: strings.Fields(words)}
	for _, word := range s.words {
		if !slices.Contains(stepWords, word) {
			t.Fatalf("%s: unknown word %q", line, word)
		}
	}
	if hasBody {
		quoted := bareKey.ReplaceAllString("{"+body, `$1"$2":`)
		if err := bson.UnmarshalExtJSON([]byte(quoted), false, &s.command); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	for _, end := range []string{"commit", "abort"} {
		if s.is(end) {
			s.command, s.words = doc(end+"Transaction", 1), append(s.words, "admin", "txn")
		}
	}
	if s.is("begin") {
		s.command, s.words = append(s.command, doc("startTransaction", true)...), append(s.words, "txn")
	}
	if s.is("txn") {
		s.command = append(s.command, doc("autocommit", false)...)
	}
	if s.is("txn") || s.is("retry") {
		s.command = append(s.command, doc("txnNumber", int64(1))...)
	}
	return s
}

// lines reads a file of testdata, without its comments and blank lines.
func lines(t testing.TB, name string) []string {
	content, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	all := strings.FieldsFunc(string(content), func(r rune) bool { return r == '\n' || r == '\r' })
	return slices.DeleteFunc(all, func(line string) bool { return line[0] == '#' })
}

func writtenCases(t testing.TB) (cases []testCase) {
	for _, line := range lines(t, "cases.txt") {
		if name, ok := strings.CutPrefix(line, "== "); ok {
			cases = append(cases, testCase{name: name})
			continue
		}
		c := &cases[len(cases)-1]
		c.steps = append(c.steps, parseStep(t, line))
	}
	return cases
}

func (c testCase) String() string {
	var b strings.Builder
	for _, s := range c.steps {
		fmt.Fprintln(&b, s.line)
	}
	return b.String()
}

// digest is the key of the recorded answers, so that an edited case has none.
func (c testCase) digest() string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(c.String()))) }

func doc(pairs ...any) bson.D {
	d := bson.D{}
	for pair := range slices.Chunk(pairs, 2) {
		d = append(d, bson.E{Key: pair[0].(string), Value: pair[1]})
	}
	return d
}

func get(v any, path ...string) any {
	for _, key := range path {
		d, _ := v.(bson.D)
		i := slices.IndexFunc(d, func(e bson.E) bool { return e.Key == key })
		if i < 0 {
			return nil
		}
		v = d[i].Value
	}
	return v
}

// rewrite copies a value from the leaves up. f gets each part with the name of its field.
func rewrite(key string, v any, f func(key string, v any) any) any {
	switch x := v.(type) {
	case bson.D:
		x = append(bson.D{}, x...)
		for i, e := range x {
			x[i].Value = rewrite(e.Key, e.Value, f)
		}
		v = x
	case bson.A:
		x = append(bson.A{}, x...)
		for i, e := range x {
			x[i] = rewrite("", e, f)
		}
		v = x
	}
	return f(key, v)
}
