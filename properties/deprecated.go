package properties

// BeforeEvent reports whether the cursor has yet to reach the event.
//
// Deprecated: compare positions with [Position.Before].
func (c Cursors) BeforeEvent(event Position) bool { return !c.passed(event) }
