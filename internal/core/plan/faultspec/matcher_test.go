package faultspec

import (
	"slices"
	"testing"
)

func TestEachFaultCountsOnlyItsOwnMatches(t *testing.T) {
	var m Matcher[string]
	m.Add("a2", 2, 1)
	m.Add("b1-2", 1, 2)
	m.Add("a2-", 2, All)
	m.Add("c1", 1, 1)
	var got []string
	for _, operation := range []byte("abababa") {
		line := string(operation) + ":"
		for _, due := range m.Due(func(f *string) bool { return (*f)[0] == operation }) {
			due.Done, line = true, line+" "+due.Fault
		}
		got = append(got, line)
	}
	if want := []string{"a:", "b: b1-2", "a: a2 a2-", "b: b1-2", "a: a2-", "b:", "a: a2-"}; !slices.Equal(got, want) {
		t.Errorf("due: %q, want %q", got, want)
	}
	if pending := m.Pending(); !slices.Equal(pending, []string{"c1"}) {
		t.Errorf("pending: %q, want c1", pending)
	}
}
