package overlay

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const compiling = "compiling"

// PrintProgress shows that a long call of the go command is still at work, until stop is called.
func PrintProgress(activity string, out io.Writer) (stop func()) {
	return tellProgress(activity, func(line string) { fmt.Fprint(out, line) })
}

func tellProgress(activity string, tell func(line string)) (stop func()) {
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
				tell(fmt.Sprintf("fencepost: still %s, after %v\n", activity, time.Since(began).Round(time.Second)))
			}
		}
	})
	return func() {
		close(done)
		telling.Wait()
	}
}
