package diagnose

import "testing"

func TestOnlyAFrequentSampleIsNamedAsTheCostOfTheStart(t *testing.T) {
	var s Start
	add := func(work string, count int) {
		for range count {
			s.Add(work)
		}
	}
	add("config.Load", 4)
	add("", 6)
	if got := s.Costliest(); got != "" {
		t.Errorf("four samples give %q", got)
	}
	add("store.Migrate", 10)
	if got, want := s.Costliest(), "About 50% of the programs' start is in store.Migrate"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	add("", 200)
	if got := s.Costliest(); got != "" {
		t.Errorf("a twentieth gives %q", got)
	}
}
