package textfile

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestEncodingsAndLineEndings(t *testing.T) {
	for _, raw := range []string{
		"aя\n", "\ufeffaя\r\n", "aя\r",
		"\xff\xfea\x00\x4f\x04\n\x00", "\xfe\xff\x00a\x04\x4f\x00\n",
	} {
		if got, err := Decode(strings.NewReader(raw), Config); got != "aя\n" || err != nil {
			t.Errorf("%q: got %q, %v", raw, got, err)
		}
	}
}

func TestOversizedAndBinaryInputIsRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	large := strings.Repeat("x", int(Config)+1)
	for text, want := range map[string]string{large: "limit of 1 MiB", "ab\x00": "not a text file"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		_, fromFile := Read(path, Config)
		_, fromPipe := Decode(strings.NewReader(text), Config)
		for _, err := range []error{fromFile, fromPipe} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
}

func TestWords(t *testing.T) {
	for line, want := range map[string][]string{
		"\ta\u00a0b=c # why":      {"a", "b=c"},
		`a="b c" d='#' "e" f=“g”`: {"a=b c", "d=#", "e", "f=g"},
		`a=doesn't b=#1 c=d="`:    {"a=doesn't", "b=#1", `c=d="`},
		`a="open`:                 nil,
		`a="b"c`:                  nil,
		"a=\xe9":                  nil,
	} {
		if got, err := Words(line); !slices.Equal(got, want) || (err != nil) != (want == nil) {
			t.Errorf("%s: got %q, %v", line, got, err)
		}
	}
}

func FuzzQuote(f *testing.F) {
	for _, value := range []string{"", "worker 1", `"`, "'a", "a\r\nb", "заказ", "\xff", "#", "\u2028"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		got, err := Words("key=" + Quote(value) + " next")
		if !slices.Equal(got, []string{"key=" + value, "next"}) {
			t.Errorf("%q: got %q, %v", value, got, err)
		}
	})
}
