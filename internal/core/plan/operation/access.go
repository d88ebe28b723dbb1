package operation

import "slices"

// Access is a store's own account of one call. Races and windows read only this record, and never
// the text of the call.
type Access struct {
	// Subject is the table or the key that the call is chiefly about, or "".
	Subject string
	// Target is the source in the state that a write is named after. Users' lines have such names,
	// so it must not change between releases. It may be "".
	Target string

	// Uses has what the call has read or written, each object once. Unless IsComplete is set, the
	// call may have touched anything else too.
	Uses       []Use
	IsComplete bool
	// IsReadOnly says that no call of its kind can write.
	IsReadOnly bool
	// Defines says that it changes the definition of Subject.
	Defines bool
	// Cuts counts the places between its statements at which the server could stop.
	Cuts int

	// Boundary is its part in a transaction. Savepoint is the name that it sets or returns to.
	Boundary  Boundary
	Savepoint string

	// Sent has the text and the parameters of a statement of SQL, in the driver's encoding. It may
	// have secrets, so it is only searched.
	Sent []byte

	// IsQueued says that the server will run it only at the commit.
	IsQueued bool
	// IsEmpty says that its reply has no data, which a store of tables says by its count of rows.
	// A write has then found nothing to do, unless WritesAnyway is set.
	IsEmpty, WritesAnyway bool
	// IsDeadlock says that the server has cancelled it to end a deadlock.
	IsDeadlock bool
}

// Use is the access to one table or key. A write counts even if it has matched nothing.
type Use struct {
	Object string
	Writes bool
}

// Boundary says what a call does to the transaction of its session.
type Boundary int

// The boundaries.
const (
	Begin Boundary = iota + 1
	Commit
	Rollback
	Savepoint
	RollbackToSavepoint
)

// Add notes a use.
func (a *Access) Add(object string, writes bool) {
	i := slices.IndexFunc(a.Uses, func(u Use) bool { return u.Object == object })
	if i < 0 {
		a.Uses = append(a.Uses, Use{object, writes})
	} else if writes {
		a.Uses[i].Writes = true
	}
}

// Complete says that all uses have been added. It corrects Subject, which may be a guess from the
// call's text, such as the name of a view.
func (a *Access) Complete() {
	a.IsComplete = true
	if len(a.Uses) == 0 {
		return
	}
	chief := a.Uses[max(0, slices.IndexFunc(a.Uses, func(u Use) bool { return u.Writes }))]
	if !slices.Contains(a.Uses, Use{a.Subject, chief.Writes}) {
		a.Subject = chief.Object
	}
}

// KeepSent sets Sent. It keeps only the start of a bulk load.
func (a *Access) KeepSent(data []byte) {
	const most = 1 << 14
	a.Sent = slices.Clone(data[:min(len(data), most)])
}
