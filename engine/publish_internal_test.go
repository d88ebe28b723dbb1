package engine

import "testing"

func TestACommandTakesNoMoreEventsThanAServer(t *testing.T) {
	const half = 8 << 20
	for _, c := range []struct {
		sizes []int
		want  int
	}{
		{[]int{half, half, 1}, 2}, {[]int{half, half + 1}, 1}, {[]int{2*half + 1, 1}, 1}, {make([]int, 1000), 1000}, {make([]int, 1001), 1000},
	} {
		events := make([]newEvent, len(c.sizes))
		for i, size := range c.sizes {
			events[i].size = size
		}
		if got := together(events); got != c.want {
			t.Errorf("%d of %d events go together, want %d; the first are of %d bytes", got, len(events), c.want, c.sizes[:2])
		}
	}
}
