package history

import "fmt"

// Known finds an attempt of a job that nobody has enqueued.
func Known(f *Facts) (harms []Harm) {
	for _, key := range f.Keys {
		if len(key.Holds) > 0 && !key.isSubmitted() {
			what := fmt.Sprintf("a handler got the job %q, which was not enqueued; the adapter must pass the id on unchanged", key.Name)
			harms = append(harms, Harm{Outcome: Unknown, Breaks: KnowsKeys, Subject: "unknown job", What: what})
		}
	}
	return harms
}
