package journal

import (
	"fmt"
	"io"
	"time"
)

// Tell writes a timeline: virtual time, scheduler step, process and sentence for each event. It
// skips events whose sentence is empty.
func (j *Journal) Tell(out io.Writer, sentence func(*Event) string) error {
	for i := range j.Events {
		event := &j.Events[i]
		text := sentence(event)
		if text == "" {
			continue
		}
		process := j.ProcessName(event.Process)
		if event.Kind == RunEnded {
			process = "" // not the database, which a world may not even have
		}
		if _, err := fmt.Fprintf(out, "%12s  %5d  %-10s  %s\n", Clock(event.Time), event.Step, process, text); err != nil {
			return err
		}
	}
	return nil
}

// Clock formats a virtual time in seconds, with milliseconds.
func Clock(d time.Duration) string { return fmt.Sprintf("%.3f s", d.Seconds()) }
