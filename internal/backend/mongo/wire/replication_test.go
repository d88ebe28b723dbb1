package wire

import (
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// testSet is a three-member replica set with manual replication.
type testSet struct {
	*testing.T
	set *mongosim.ReplicaSet
	at  func(member int) *Link
}

func newSet(t *testing.T) testSet {
	t.Helper()
	set := mongosim.NewReplicaSet(mongosim.Options{}, 3)
	server := NewServer(Options{Model: set.Primary(), ManualReplication: true, Now: fixedNow})
	t.Cleanup(server.Close)
	return testSet{t, set, server.Link}
}

func insert(id int) bson.D {
	return bson.D{
		{Key: "insert", Value: "c"}, {Key: "documents", Value: bson.A{bson.D{{Key: "_id", Value: id}}}},
		{Key: "$db", Value: "db"},
	}
}

// w1 is the write concern that the primary alone satisfies.
var w1 = bson.E{Key: "writeConcern", Value: bson.D{{Key: "w", Value: 1}}}

// failOver elects member 1 while member 0 is isolated, writes to it, and reconnects member 0.
func (m testSet) failOver() {
	m.Helper()
	m.set.ReplicateAll(fixedNow())
	if err := m.set.Elect(fixedNow(), 1); err != nil {
		m.Fatal(err)
	}
	for id := 2; id < 6; id++ {
		runCommand(m.T, m.at(1), noWaiting, append(insert(id), w1))
	}
	m.set.Heal(fixedNow(), 0)
	m.set.ReplicateAll(fixedNow())
}

func TestRolledBackMajorityWriteIsNotAcknowledged(t *testing.T) {
	m := newSet(t)
	m.set.Isolate(0)
	waited := 0
	reply := runCommand(m.T, m.at(0), func(time.Duration, Events) error {
		if waited++; waited == 1 {
			m.failOver()
		}
		return nil
	}, insert(1))
	problem, _ := find(reply, "writeConcernError")
	details, _ := problem.(bson.D)
	if code, _ := find(details, "code"); waited != 1 || code != int32(189) {
		t.Errorf("it waited %d times and answered %v; want 1, and that the primary stepped down", waited, reply)
	}
	if !m.set.Members()[0].MajorityCommitted(4) {
		t.Fatal("the rolled-back oplog position is not majority committed, so nothing was tested")
	}
}

func TestAnAggregationThatOnlyReadsDoesNotWaitForAMajority(t *testing.T) {
	m := newSet(t)
	m.set.Isolate(0)
	runCommand(t, m.at(0), noWaiting, append(insert(1), w1))
	reply := runCommand(t, m.at(0), noWaiting, bson.D{
		{Key: "aggregate", Value: "c"}, {Key: "pipeline", Value: bson.A{}}, {Key: "cursor", Value: bson.D{}}, {Key: "$db", Value: "db"},
	})
	_, answered := find(reply, "cursor")
	if problem, waited := find(reply, "writeConcernError"); !answered || waited {
		t.Errorf("got %v; want a cursor and no writeConcernError: %v", reply, problem)
	}
}

func TestAMajorityWriteIsAcknowledgedWhenThePrimaryIsBack(t *testing.T) {
	m := newSet(t)
	m.set.Isolate(0)
	waited := 0
	reply := runCommand(m.T, m.at(0), func(time.Duration, Events) error {
		if waited++; waited == 2 {
			m.set.Heal(fixedNow(), 0)
			m.set.ReplicateAll(fixedNow())
		}
		return nil
	}, insert(1))
	if problem, ok := find(reply, "writeConcernError"); waited != 2 || ok {
		t.Errorf("it waited %d times and said %v; want 2, and nothing wrong", waited, problem)
	}
}

func TestElectionIDIncreasesWithEachPrimary(t *testing.T) {
	m := newSet(t)
	election := func(member int) any {
		id, _ := find(runCommand(m.T, m.at(member), noWaiting,
			bson.D{{Key: "hello", Value: 1}, {Key: "$db", Value: "admin"}}), "electionId")
		return id
	}
	for _, c := range []struct {
		elected int
		want    string
	}{{0, "7fffffff0000000000000001"}, {1, "7fffffff0000000000000002"}} {
		if c.elected > 0 {
			if err := m.set.Elect(fixedNow(), c.elected); err != nil {
				t.Fatal(err)
			}
		}
		for member := range 3 {
			id, ok := election(member).(bson.ObjectID)
			if ok != (member == c.elected) || ok && id.Hex() != c.want {
				t.Errorf("member %d is elected, and member %d names election %v; want %s of the primary alone",
					c.elected, member, election(member), c.want)
			}
		}
	}
}

func TestACursorIsKnownToTheMemberThatOpenedIt(t *testing.T) {
	m := newSet(t)
	for id := range 3 {
		runCommand(m.T, m.at(0), noWaiting, append(insert(id), w1))
	}
	m.set.ReplicateAll(fixedNow())
	found := runCommand(m.T, m.at(0), noWaiting, bson.D{
		{Key: "find", Value: "c"}, {Key: "batchSize", Value: int32(1)}, {Key: "$db", Value: "db"},
	})
	cursor, _ := find(found, "cursor")
	id, _ := find(cursor.(bson.D), "id")
	more := bson.D{
		{Key: "getMore", Value: id}, {Key: "collection", Value: "c"}, {Key: "$db", Value: "db"},
		{Key: "$readPreference", Value: bson.D{{Key: "mode", Value: "secondary"}}},
	}
	if code, _ := find(runCommand(m.T, m.at(1), noWaiting, more), "code"); code != int32(codeCursorNotFound) {
		t.Errorf("another member answers with code %v, want %d", code, codeCursorNotFound)
	}
	if code, failed := find(runCommand(m.T, m.at(0), noWaiting, more), "code"); failed {
		t.Errorf("the member that has the cursor answers with code %v", code)
	}
}

func TestDocumentsExpireWhicheverMemberIsThePrimary(t *testing.T) {
	set := mongosim.NewReplicaSet(mongosim.Options{}, 3)
	server := NewServer(Options{Model: set.Primary(), Now: fixedNow})
	t.Cleanup(server.Close)
	index := bson.D{
		{Key: "key", Value: bson.D{{Key: "at", Value: int32(1)}}}, {Key: "name", Value: "at"},
		{Key: "expireAfterSeconds", Value: int32(0)},
	}
	runCommand(t, server.Link(0), noWaiting, bson.D{
		{Key: "createIndexes", Value: "c"}, {Key: "indexes", Value: bson.A{index}}, {Key: "$db", Value: "db"},
	})
	documents := bson.A{}
	for id := range expireBatchSize + 1 { // more than one batch
		documents = append(documents, bson.D{
			{Key: "_id", Value: id}, {Key: "at", Value: bson.NewDateTimeFromTime(fixedNow().Add(-time.Second))},
		})
	}
	runCommand(t, server.Link(0), noWaiting, bson.D{
		{Key: "insert", Value: "c"}, {Key: "documents", Value: documents}, {Key: "$db", Value: "db"},
	})
	if err := set.Elect(fixedNow(), 1); err != nil {
		t.Fatal(err)
	}
	count := func() any {
		n, _ := find(runCommand(t, server.Link(1), noWaiting, bson.D{{Key: "count", Value: "c"}, {Key: "$db", Value: "db"}}), "n")
		return n
	}
	before := count()
	server.expireDue()
	if after := count(); before != int32(expireBatchSize+1) || after != int32(0) {
		t.Errorf("%v documents, and %v when they had expired", before, after)
	}
}
