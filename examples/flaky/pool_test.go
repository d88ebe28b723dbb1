package flaky

import "testing"

func TestWaitCountsEveryJob(t *testing.T) {
	var pool Pool
	for range 3 {
		pool.Go(func() {})
	}
	if finished := pool.Wait(); finished != 3 {
		t.Errorf("%d of 3 jobs have finished", finished)
	}
}
