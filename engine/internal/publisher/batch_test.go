package publisher

import (
	"testing"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

func TestBatchFitsOneCommand(t *testing.T) {
	const half = 8 << 20
	for _, c := range []struct {
		sizes []int
		want  int
	}{
		{[]int{half, half, 1}, 2}, {[]int{half, half + 1}, 1}, {[]int{2*half + 1, 1}, 1},
		{make([]int, 1000), 1000}, {make([]int, 1001), 1000},
	} {
		messages := lifecycle.Map(c.sizes, func(size int) Message { return Message{Size: size} })
		if got := batchLength(messages); got != c.want {
			t.Errorf("%d messages, the first of %d bytes: got %d, want %d", len(messages), c.sizes[:2], got, c.want)
		}
	}
}
