package simos

import (
	"slices"
	"testing"
)

func TestSaltsRepeatOnlyWithinALongOutage(t *testing.T) {
	var counter saltCounter
	var got []int64
	for _, period := range []struct {
		calls    int
		isOutage bool
	}{{1, false}, {11, true}, {1, false}, {2, true}} {
		for range period.calls {
			got = append(got, counter.next(period.isOutage))
		}
	}
	if want := []int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 2, 3, 4, 10, 11, 12}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
