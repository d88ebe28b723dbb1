package overlay

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// tellProgress shows that a long build is still at work, until stop is called.
func tellProgress(tell func(line string)) (stop func()) {
	const first, interval = 10 * time.Second, 20 * time.Second
	began := time.Now()
	done := make(chan struct{})
	var telling sync.WaitGroup
	telling.Go(func() {
		for wait := first; ; wait = interval {
			select {
			case <-done:
				return
			case <-time.After(wait):
				tell(fmt.Sprintf("fencepost: still compiling, after %v\n", time.Since(began).Round(time.Second)))
			}
		}
	})
	return func() {
		close(done)
		telling.Wait()
	}
}

func printingTo(out io.Writer) func(string) { return func(line string) { fmt.Fprint(out, line) } }
