package attempt

// A pause that has joined is made again outside if the handler fails. Or else an earlier one might
// stay, while its end is rolled back.

import (
	"context"
	"errors"
	"slices"
)

type joinedPause struct {
	Subscription
	repeat func(outside context.Context) error
}

// NoteJoined is called after a pause, or its end, in the transaction.
func (t *Transaction) NoteJoined(s Subscription, repeat func(outside context.Context) error) {
	t.owner.locked(func() {
		t.forgetJoined(s)
		t.joined = append(t.joined, joinedPause{s, repeat})
	})
}

func (t *Transaction) forgetJoined(s Subscription) {
	t.joined = slices.DeleteFunc(t.joined, func(p joinedPause) bool { return p.Subscription == s })
}

func (t *Transaction) repeatJoined(ctx context.Context) (err error) {
	var joined []joinedPause
	t.owner.locked(func() { joined = slices.Clone(t.joined) })
	for _, pause := range joined {
		err = errors.Join(err, pause.repeat(t.Leave(ctx)))
	}
	return err
}
