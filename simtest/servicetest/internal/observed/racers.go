package observed

import "slices"

const itsCopy, itsRetry = "its copy", "its retry"

// isOutlastedBy reports whether a call was held in one of its tries, and was still held when a
// later try got the final answer.
func (c Copy) isOutlastedBy(hold Period) bool {
	return c.Tries > 1 && c.Submitted.Time <= hold.From && hold.From <= c.Answered.Time && c.Answered.Time < hold.To
}

// Racers returns outcome.Ending.Racers. The names are empty if the run has no two such pieces.
func (o *Observation) Racers() (names [2]string) {
	periods := o.Disturbance.Periods
	copied := slices.DeleteFunc(o.Sent(), func(s Step) bool { return len(s.Copies) < 2 || !s.Copies[0].Overlaps(s.Copies[1]) })
	if len(copied) == 1 {
		return [2]string{copied[0].Name, itsCopy}
	}
	if len(periods) == 0 {
		return names
	}
	hold := periods[len(periods)-1]
	requests := o.Steps
	if o.Race != nil {
		requests = []Step{o.Race.Held, o.Race.Rival}
	}
	var held, others []string
	for _, s := range requests {
		for _, c := range s.Copies {
			switch {
			case c.Submitted.Time <= hold.From && hold.To <= c.Answered.Time:
				held = append(held, s.Name)
			case c.isOutlastedBy(hold):
				held = append(held, s.Name)
				others = append(others, itsRetry)
			case c.Submitted.Time <= hold.To && hold.From <= c.Answered.Time && (o.Race == nil || s.Name != o.Race.Held.Name):
				others = append(others, s.Name)
			case o.Race != nil:
				others = append(others, "the work of "+s.Name)
			}
		}
	}
	isAmbiguous := len(held) > 1 && held[0] != held[1]
	if all := append(held, others...); len(all) == len(names) && !isAmbiguous {
		names = [2]string(all)
	}
	if names[0] != "" && names[0] == names[1] {
		names[1] = itsCopy
	}
	return names
}
