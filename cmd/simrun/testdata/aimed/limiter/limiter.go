// Package limiter stands for a library.
package limiter

// Slot lets one job run at a time.
type Slot chan struct{}

func (s Slot) Enter() { s <- struct{}{} }
func (s Slot) Leave() { <-s }

// Go runs a job, and then closes the channel.
func Go(job func(), done chan struct{}) {
	go func() {
		job()
		close(done)
	}()
}
