package page

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// scale maps positions in a run to the page.
type scale struct {
	positions []position
	left      []float64 // of each position, in units
	units     float64
	idle      time.Duration // the shortest time drawn as a gap
}

// instant is a labelled point on the time axis.
type instant struct {
	Label    string
	Left     float64
	Gap      string // how much time passes before it
	GapLeft  float64
	GapWidth float64
	Room     float64 // up to the next one, for the label
}

func (l *Lanes) scale() *scale {
	s := &scale{}
	for _, b := range l.bars {
		if b.Kind == "beat" {
			continue // heartbeats are many, so they are interpolated
		}
		s.positions = append(s.positions, b.from, b.to)
	}
	s.positions = append(s.positions, position{}, l.now)
	slices.SortFunc(s.positions, position.compare)
	s.positions = slices.Compact(s.positions)
	s.idle = max(time.Millisecond, l.now.time/minGapDivisor)
	s.left = make([]float64, len(s.positions))
	for i := range s.positions {
		if i > 0 {
			s.units += 1 + s.gap(s.positions[i].time-s.positions[i-1].time)
		}
		s.left[i] = s.units
	}
	s.units++
	return s
}

// minGapDivisor ignores gaps shorter than that fraction of the run. Real processes never act at
// exactly the same instant.
const minGapDivisor = 200

// gap returns the width of idle time, on a logarithmic scale.
func (s *scale) gap(idle time.Duration) float64 {
	if idle < s.idle {
		return 0
	}
	return 0.6 + 0.9*math.Log10(1+idle.Seconds())
}

// at returns a position's offset in percent of the width.
func (s *scale) at(m position) float64 {
	i, exact := slices.BinarySearchFunc(s.positions, m, position.compare)
	if exact || i == 0 {
		return s.percent(s.left[i])
	}
	if i == len(s.positions) {
		return s.percent(s.units)
	}
	before, after, part := s.positions[i-1], s.positions[i], 0.5
	if before.time < after.time {
		part = float64(m.time-before.time) / float64(after.time-before.time)
	} else if after.event > before.event {
		part = float64(m.event-before.event) / float64(after.event-before.event)
	}
	return s.percent(s.left[i-1] + part*(s.left[i]-s.left[i-1]))
}

func (s *scale) percent(units float64) float64 { return math.Round(1e5*units/s.units) / 1e3 }

// instants groups the positions that are at about the same time.
func (s *scale) instants() (all []instant) {
	labelled := time.Duration(0)
	for i, here := range s.positions {
		idle := time.Duration(0)
		if i > 0 {
			idle = here.time - s.positions[i-1].time
		}
		if i > 0 && idle < s.idle && here.time-labelled < 10*s.idle {
			continue
		}
		next := instant{Label: FormatDuration(here.time), Left: s.percent(s.left[i])}
		labelled = here.time
		if idle >= s.idle {
			next.Gap, next.GapLeft = FormatDuration(idle), s.percent(s.left[i-1]+1)
			next.GapWidth = next.Left - next.GapLeft
		}
		all = append(all, next)
	}
	for i := range all {
		right := 100.0
		if i+1 < len(all) {
			right = all[i+1].Left
		}
		all[i].Room = math.Round(1e3*(right-all[i].Left)) / 1e3
	}
	return all
}

// FormatDuration formats a rounded duration for display.
func FormatDuration(d time.Duration) string {
	if d < time.Second && d >= time.Millisecond {
		return fmt.Sprintf("%d ms", d.Round(time.Millisecond).Milliseconds())
	}
	if d < time.Minute {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", d.Truncate(time.Millisecond).Seconds()), ".0") + " s"
	}
	d = d.Round(time.Second)
	text := fmt.Sprintf("%d min", int(d.Minutes())%60)
	if d >= time.Hour {
		text = strings.TrimSuffix(fmt.Sprintf("%d h %s", int(d.Hours()), text), " 0 min")
	} else if seconds := int(d.Seconds()) % 60; seconds > 0 {
		text += fmt.Sprintf(" %d s", seconds)
	}
	return text
}
