package properties

// BeforeEvent reports whether the cursor has yet to reach the event.
//
// Deprecated: compare positions with [Position.Before].
func (c Cursors) BeforeEvent(event Position) bool { return !c.passed(event) }

// Struck reports whether a fault has affected the process.
//
// Deprecated: use [State.Faulted].
func (s *State) Struck(process int) bool { return s.Faulted(process) }
