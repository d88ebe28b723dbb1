package rewrite

import (
	"slices"
	"testing"
)

func TestMarksAreReturnedOnce(t *testing.T) {
	Marked()
	Mark(7)
	Mark(3)
	Mark(7)
	if got := Marked(); !slices.Equal(got, []int{3, 7}) {
		t.Errorf("marked are %v", got)
	}
	if got := Marked(); len(got) > 0 {
		t.Errorf("marked are still %v", got)
	}
}
