package attempt

import "context"

// Transactions begins those of one guard. Its zero value is ready for use.
//
// An attempt whose deadline has room for one run only fails if it has to start over. So the next
// attempt of its event begins as the rerun did, or else all of them would fail.
type Transactions struct {
	lock
	// joining has Transaction.joining of such attempts. An entry stays if the event does not come
	// back to this process, which takes a failed handler that removes a group.
	joining map[Key][]string
}

// Begin is called before the first run.
func (all *Transactions) Begin(ctx context.Context, key Key, session Session) *Transaction {
	t := &Transaction{Session: session, owner: from(ctx), switched: switches{}}
	all.locked(func() {
		t.joining = all.joining[key]
		delete(all.joining, key) // if this one removes nothing, a later one must bypass
	})
	return t
}

// Fail is called when no run has committed, and none follows. It repeats the pauses that have
// joined.
func (all *Transactions) Fail(ctx context.Context, key Key, t *Transaction) error {
	var joining []string
	t.owner.locked(func() {
		if t.hasRestarted {
			joining = t.joining
		}
	})
	if joining != nil {
		all.remember(key, joining)
	}
	return t.repeatJoined(ctx)
}

func (all *Transactions) remember(key Key, joining []string) {
	all.locked(func() {
		if all.joining == nil {
			all.joining = map[Key][]string{}
		}
		all.joining[key] = joining
	})
}
