package inert

import "testing"

func TestTextDrivesNoTerminalAndNoRunner(t *testing.T) {
	for text, want := range map[string]string{
		"plain\ttext, größer\n":  "plain\ttext, größer\n",
		"\x1b[31mred\x1b[0m\r\n": "red\n",
		"\x1b]0;title\a\x00\r":   `\x1b]0;title\x07\x00\x0d`,
		"\xff\u202e\u009b":       `\xff\u202e\u009b`,
		"a\n  ::error::b":        "a\n  : :error::b",
		"std::vector":            "std::vector",
		"a ##[error] ##vso[b]":   "a # #[error] # #vso[b]",
	} {
		if got := Text(text); got != want || Text(got) != got {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
