package judge

import (
	"slices"
	"testing"
)

func TestAMaskedFieldDiffersOnlyFromAMissingOne(t *testing.T) {
	told := reply{"took": "‹any›", "trace": "‹any›", "order": "‹id›", "total": "7"}
	usual := reply{"took": "0.007", "order": "none", "total": "8"}
	want := []string{"order", "total", "trace"}
	for _, got := range [][]string{told.differsFrom(usual), usual.differsFrom(told)} {
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
