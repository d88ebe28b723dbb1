package stress

import "testing"

func TestRunSelectsTheTestOfALogAsGoTestWould(t *testing.T) {
	for pattern, want := range map[string]bool{
		"": true, "Pool": true, "Pool/full": true, "Pool/full/more": true, "Pool/[/f]ull": true,
		"Cache/empty|Pool": true, "Pool/empty": false, "Cache": false, "Cache/full|Queue": false,
	} {
		if got := (&Config{Run: pattern}).Selects("TestPool/full"); got != want {
			t.Errorf("%q: got %v, want %v", pattern, got, want)
		}
	}
}
