package faultspec

// Matcher decides when the faults of a plan are due. Each fault counts the operations that it
// matches. The simulator, the wire server and chaos runs each have their own type of fault, and say
// what it matches. It is not safe for concurrent use.
type Matcher[Fault any] []*Planned[Fault]

// Planned is a fault in a Matcher.
type Planned[Fault any] struct {
	Fault Fault
	// Done takes the fault out of Pending. The backend sets it: a fault that is due may still not
	// be injected, as when its process dies first.
	Done bool
	// Fired does the same for a fault that has been injected and can be injected again.
	Fired bool

	occurrence, count, matched int
}

// Covers reports whether number is one of the count numbers from occurrence on. count may be All.
func Covers(occurrence, count, number int) bool {
	return number >= occurrence && (count == All || number < occurrence+count)
}

// Add plans a fault for count matches in a row, starting at the occurrence.
func (m *Matcher[Fault]) Add(fault Fault, occurrence, count int) *Planned[Fault] {
	planned := &Planned[Fault]{Fault: fault, occurrence: occurrence, count: count}
	*m = append(*m, planned)
	return planned
}

// Due counts an operation for each fault that matches it, and returns the faults that are due, in
// the plan's order.
func (m Matcher[Fault]) Due(matches func(*Fault) bool) (due []*Planned[Fault]) {
	for _, p := range m {
		if !matches(&p.Fault) {
			continue
		}
		if p.matched++; Covers(p.occurrence, p.count, p.matched) {
			due = append(due, p)
		}
	}
	return due
}

// Pending lists the faults that have not been injected, in the plan's order.
func (m Matcher[Fault]) Pending() (pending []Fault) {
	for _, p := range m {
		if !p.Done && !p.Fired {
			pending = append(pending, p.Fault)
		}
	}
	return pending
}
