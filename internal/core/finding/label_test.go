package finding

import "testing"

func TestOnlyANumberAtTheStartLabelsAMessage(t *testing.T) {
	for message, want := range map[string]string{
		"case 2: got 1":          "case 2",
		"3: got 1":               "3",
		"#4 got 1":               "#4",
		"test [5] got 1":         "test [5]",
		"Abs(-1) = -1, want 1":   "Abs(-1)",
		"got 1, want 2":          "",
		"2 of 3 jobs have ended": "",
		"Count() = 7":            "",
	} {
		if got := LabelOf(message); got != want {
			t.Errorf("%q has the label %q, want %q", message, got, want)
		}
	}
}
