package discovery

import (
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Window is the visibility window, in seconds of cluster time.
const Window = protocol.VisibilitySeconds

// IsLate reports whether visible is at least a visibility window of cluster time after stamp.
func IsLate(stamp, visible bson.Timestamp) bool {
	return int64(visible.T) >= int64(stamp.T)+Window
}

// Write is a command that stamped events, as its sender saw it.
type Write struct {
	Visible bson.Timestamp // the cluster time of the reply
	Took    time.Duration
}

// IsLate reports whether a cursor may have passed the stamp before the write became visible.
func (w Write) IsLate(stamp bson.Timestamp) bool {
	return IsLate(stamp, w.Visible) || w.Took >= slowestWrite
}

// WindowStart returns where the windows of the stamped and legacy feeds begin at a cluster time.
// Earlier events are all visible, or will be restamped. legacy is the maximum clock skew of legacy
// publishers.
func WindowStart(at bson.Timestamp, legacy time.Duration) Position {
	return Position{
		Sequence:  bson.Timestamp{T: max(at.T, Window) - Window},
		CreatedAt: bson.NewDateTimeFromTime(time.Unix(int64(at.T), 0).Add(-legacy)),
	}
}

// Stamper writes marked events. A write matches an event only while it is marked and has the stamp
// that the caller knows.
type Stamper interface {
	// NeedNewStamps returns those of a topic's late events that are to be restamped.
	NeedNewStamps(late []*Event, asOf bson.Timestamp) ([]*Event, error)
	Restamp(events []*Event) (matched int, write Write, err error)
	// ReadStamps returns stamps by event ID, as of a cluster time or later.
	ReadStamps(events []*Event, asOf bson.Timestamp) (map[string]bson.Timestamp, error)
	Unmark(events []*Event) (matched int, err error)
}

// ErrRestamped says that another process is confirming the same events.
var ErrRestamped = errors.New("fencepost: event was restamped concurrently")

// ConfirmStamps gives the marked events stamps that no cursor has passed, and unmarks them. The
// events must have been visible at the clock's time. Call it before creating their deliveries,
// which record the final stamp and are kept until the cursor has passed it.
func ConfirmStamps(db Stamper, events []Event, clock *Clock) error {
	var marked, late []*Event
	for i := range events {
		if event := &events[i]; event.Marked {
			marked = append(marked, event)
			if clock.isLate(event.Sequence) {
				late = append(late, event)
			}
		}
	}
	if len(marked) == 0 {
		return nil
	}
	if err := restamp(db, late, clock.Time); err != nil {
		return err
	}
	matched, err := db.Unmark(marked)
	if err == nil && matched < len(marked) {
		return ErrRestamped
	}
	return err
}

// restamp repeats until each new stamp became visible in time.
func restamp(db Stamper, late []*Event, visible bson.Timestamp) error {
	if len(late) == 0 {
		return nil
	}
	late, err := db.NeedNewStamps(late, visible)
	if err != nil {
		return err
	}
	for len(late) > 0 {
		matched, write, err := db.Restamp(late)
		if err != nil {
			return err
		}
		stamps, err := db.ReadStamps(late, write.Visible)
		if err != nil {
			return err
		}
		if matched < len(late) || len(stamps) < len(late) {
			return ErrRestamped
		}
		late = slices.DeleteFunc(late, func(event *Event) bool {
			event.Restamped = stamps[event.ID]
			return !write.IsLate(event.Restamped)
		})
	}
	return nil
}
