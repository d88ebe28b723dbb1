package operate

import "fmt"

// halfDone describes a pending delivery that waits for a replica's write, and says what will make
// that write. It returns "" for any other delivery. The actions refuse such a delivery, because its
// outcome is decided already, or is about to be.
func (d storedDelivery) halfDone() string {
	last := d.last()
	var state, next string
	switch {
	case d.Status != statusPending || d.waitsInKey():
		return ""
	case last.Number <= d.RetriedAfter:
		state, next = "the delivery has yet to get its attempt", "creates it"
	case last.Status == statusSuccess:
		state, next = fmt.Sprintf("attempt %d has succeeded, and the delivery has yet to end", last.Number), "ends it"
	case last.Status == statusError:
		state, next = fmt.Sprintf("attempt %d has failed, and nothing has followed it yet", last.Number), "creates the retry or fails the delivery"
	case last.state(d.Now) == Abandoned:
		state, next = fmt.Sprintf("attempt %d has lost its worker", last.Number), "ends that attempt"
	default:
		return ""
	}
	return fmt.Sprintf("%s; a running replica of group %s %s within three polls, also while the topic is paused", state, d.Group, next)
}

// refuseState refuses an action that the delivery's state does not allow, and says what it waits
// for. needs is what the action requires.
func (d storedDelivery) refuseState(needs string) error {
	if why := d.halfDone(); why != "" {
		return refused("%s", why)
	}
	if d.waitsInKey() {
		return refused("the delivery waits for the earlier events of its ordering key %.100q: act on the first of those, or skip this one",
			d.key().Name)
	}
	return refused("the delivery's state is %s: %s", d.summary().State, needs)
}
