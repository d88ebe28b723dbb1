package lifecycle

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

func TestKeyGroupFollowsTheReleaseThatRanTheEvent(t *testing.T) {
	const prefix = "01900000-0000-7000-8000-"
	const ownKeys, oldestKeys = prefix + "0000fe9ce002", prefix + ownerSuffix // releases 0.4 and 0.5
	in := func(group string, fields ...bson.E) bson.D { return append(fields, is("consumerGroup", group)) }
	ran := func(group, owner string) bson.D { return in(group, is("lockOwner", owner)) }
	snoozed := is("snoozes", int64(1))
	for name, c := range map[string]struct {
		evidence          []bson.D
		separate, rebuilt bool
		want              string
	}{
		"a new event":                  {want: "a"},
		"a new event, separate keys":   {separate: true, want: "b"},
		"run by 8f79ceb7":              {evidence: []bson.D{ran("b", ownKeys), ran("a", ownKeys)}, want: "b"},
		"run by 9163689b":              {evidence: []bson.D{ran("b", oldestKeys)}, separate: true, want: "a"},
		"rebuilt under 9163689b":       {evidence: []bson.D{ran("b", oldestKeys)}, rebuilt: true, want: "b"},
		"run only in the old group":    {evidence: []bson.D{ran("a", ownKeys)}, separate: true, want: "a"},
		"snoozed in the old group":     {evidence: []bson.D{in("a", snoozed)}, separate: true, want: "a"},
		"snoozed in the new group":     {evidence: []bson.D{in("b", snoozed), ran("a", ownKeys)}, separate: true, want: "b"},
		"a crash before the recording": {evidence: []bson.D{ran("b", RecordingKeys(oldestKeys)), ran("b", ownKeys)}, want: "b"},
		"the running attempt":          {evidence: []bson.D{append(ran("b", oldestKeys), is("_id", "running"))}, rebuilt: true, want: "a"},
		"recorded by a replaced group": {evidence: []bson.D{in("a", is(keyGroupField, "z"))}, want: "z"},
	} {
		sharers := Sharers{{Group: "b"}, {Group: "a", SeparateKeys: c.separate}}
		if got := sharers.KeyGroup(c.evidence, "running", c.rebuilt); got != c.want {
			t.Errorf("%s: got the key of %s, want that of %s", name, got, c.want)
		}
	}
}
