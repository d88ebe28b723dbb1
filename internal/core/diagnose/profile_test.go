package diagnose

import (
	"strings"
	"testing"
	"time"
)

func TestPasswordHashIsNotTakenForASpin(t *testing.T) {
	for hashing, want := range map[int]string{80: "80% of their time hashing passwords in api", 10: "mostly at block.go:133. If that is a loop"} {
		spot := &hotSpot{host: "api", samples: 90, hashing: hashing, lines: map[string]int{"block.go:133": 90}}
		p := &Profile{samples: 100, goroutines: map[string]*hotSpot{"its handler": spot}}
		if got := p.Costliest(time.Second, time.Second); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestSlowStartIsNotTakenForASpin(t *testing.T) {
	for starting, want := range map[int]string{80: "in the start of api, mostly at templates.go:73. Every run", 10: "If that is a loop"} {
		spot := &hotSpot{host: "api", samples: 90, starting: starting, lines: map[string]int{"templates.go:73": 90}}
		p := &Profile{samples: 100, goroutines: map[string]*hotSpot{"its server": spot}}
		if got := p.Costliest(time.Second, time.Second); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestBusiestNamesTheLineWithTheMostSamples(t *testing.T) {
	p := &Profile{samples: 100, goroutines: map[string]*hotSpot{
		"a poll":     {host: "worker", samples: 20, lines: map[string]int{"poll.go:9": 20}},
		"its server": {host: "api", samples: 70, starting: 60, lines: map[string]int{"models.go:31": 50, "main.go:12": 20}},
	}}
	if got, want := p.Busiest(), "time: 70% in the start of api, mostly at models.go:31"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got := new(Profile).Busiest(); got != "" {
		t.Errorf("without a sample: %q", got)
	}
}
