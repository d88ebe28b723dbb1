package wire

import (
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// Read and write concerns. Source: manual, "Read Concern" and "Write Concern".

// writeConcern is how many members must have a write before it is acknowledged.
type writeConcern struct {
	given    bool
	members  int64 // used if majority is false
	majority bool
	unknown  string // a mode name that the replica set does not define
	timeout  time.Duration
}

// readConcern is what a read may see.
type readConcern struct {
	level    string
	given    bool // the client specified the level
	snapshot bool
	at       bson.Timestamp // atClusterTime of a snapshot
	after    bson.Timestamp // afterClusterTime
}

func (r *request) readConcerns() {
	r.readWriteConcern()
	r.readReadConcern()
}

func (r *request) readWriteConcern() {
	r.write = writeConcern{majority: true}
	if r.model.Version().Before(mongosim.V50) { // source: manual, "Write Concern", "Implicit Default Write Concern"
		r.write = writeConcern{members: 1}
	}
	if !has(r.document, "writeConcern") {
		return
	}
	a := arguments{document: r.embedded("writeConcern")}
	if err := a.checkFields("writeConcern", fieldSet{known: []string{
		"w", "j", "wtimeout", "wtimeoutMS", "fsync", "provenance",
	}}); err != nil {
		r.fail(err)
	}
	r.write.given = true
	switch w := a.value("w").(type) {
	case nil:
	case string:
		if r.write.majority = w == "majority"; !r.write.majority {
			r.write.unknown = w
		}
	case bson.D:
		r.fail(notImplemented("write concerns by tags"))
	default:
		r.write.members, r.write.majority = a.number64("w"), false
		if n := r.write.members; a.err == nil && (n < 0 || n > 50) {
			a.fail(refuse(codeFailedToParse, "w has to be a non-negative number and not greater than 50; found: %d", n))
		}
	}
	r.write.timeout = time.Duration(max(a.number64("wtimeout"), a.number64("wtimeoutMS"))) * time.Millisecond
	a.flag("j")
	r.fail(a.err)
	if r.model.Standalone() && (r.write.members > 1 || r.write.unknown != "") {
		r.fail(refuse(codeBadValue, "cannot use 'w' > 1 when a host is not replicated"))
	}
	if r.transaction && r.name != "commitTransaction" && r.name != "abortTransaction" {
		r.fail(refuse(codeInvalidOptions, "writeConcern is not allowed within a multi-statement transaction"))
	}
}

func (r *request) readReadConcern() {
	r.read.level = "local"
	if !has(r.document, "readConcern") {
		return
	}
	a := arguments{document: r.embedded("readConcern")}
	if err := a.checkFields("readConcern", fieldSet{known: []string{
		"level", "afterClusterTime", "atClusterTime", "provenance",
	}}); err != nil {
		r.fail(err)
	}
	if level := a.text("level"); level != "" {
		r.read.level, r.read.given = level, true
	}
	if !slices.Contains([]string{"local", "available", "majority", "linearizable", "snapshot"}, r.read.level) {
		r.fail(refuse(codeBadValue, "Enumeration value '%s' for field 'readConcern.level' is not a valid value.", r.read.level))
	}
	if r.name == "getMore" {
		return // the cursor keeps the read concern that it was opened with
	}
	r.checkReadLevel()
	at, isAt := a.value("atClusterTime").(bson.Timestamp)
	after, isAfter := a.value("afterClusterTime").(bson.Timestamp)
	r.fail(a.err)
	r.read.after = after
	if r.read.snapshot = r.read.level == "snapshot" && !r.transaction; r.read.snapshot {
		r.startSnapshot(at, isAt)
	}
	switch {
	case isAt && r.read.level != "snapshot":
		r.fail(refuse(codeInvalidOptions, "readConcern level 'snapshot' is required when specifying atClusterTime"))
	case isAt && isAfter:
		r.fail(refuse(codeInvalidOptions, "Specifying both atClusterTime and afterClusterTime is not allowed"))
	case isAt && r.transaction:
		r.fail(notImplemented("atClusterTime in a transaction"))
	case isAfter && r.model.Standalone():
		r.fail(refuse(codeIllegalOperation, "Cannot specify afterClusterTime readConcern without majority or local readConcern level"))
	case r.transaction && has(r.document, "readConcern") && !has(r.document, "startTransaction") && !isAfter:
		r.fail(refuse(codeInvalidOptions, "Only the first command in a transaction may specify a readConcern"))
	}
}

// checkReadLevel rejects a level that the command does not support. A transaction starts with
// local, majority or snapshot. A write outside a transaction allows only local, as it always sees
// the newest data. Source: manual, "Read Concern", "Read Concern Support";
// src/mongo/db/service_entry_point_shard_role.cpp.
func (r *request) checkReadLevel() {
	level, writes := r.read.level, r.command.writes && r.name != "aggregate"
	switch {
	case r.transaction && has(r.document, "startTransaction") && !slices.Contains([]string{"local", "majority", "snapshot"}, level):
		r.fail(refuse(codeInvalidOptions, "The readConcern level must be either 'local' (default), 'majority' or 'snapshot' "+
			"in order to run in a transaction"))
	case !r.transaction && writes && level != "local":
		r.fail(refuse(codeInvalidOptions,
			"Command %s does not support { readConcern: { level: \"%s\", provenance: \"clientSupplied\" } } :: caused by :: "+
				"read concern not supported", r.name, level))
	}
}

// snapshotWindow is the maximum age of a snapshot, in seconds before the last write. The limit is
// MongoDB's; the model could go further back. Source: manual, minSnapshotHistoryWindowInSeconds.
const snapshotWindow = 300

// startSnapshot sets the timestamp of a snapshot read outside a transaction. It defaults to the
// majority commit point, which no rollback can undo. Source: manual, "Read Concern "snapshot"".
func (r *request) startSnapshot(at bson.Timestamp, given bool) {
	if r.model.Version().Before(mongosim.V50) { // source: manual, "Read Concern "snapshot""
		r.fail(refuse(codeInvalidOptions, "readConcern level 'snapshot' is only valid in multi-statement transactions"))
	}
	if !slices.Contains([]string{"find", "aggregate", "distinct"}, r.name) {
		r.fail(refuse(codeInvalidOptions, "Command %s does not support { readConcern: { level: \"snapshot\" } }", r.name))
	}
	if r.model.Standalone() {
		r.fail(refuse(123, "node needs to be a replica set member to use readConcern: snapshot"))
	}
	r.mu.Lock()
	newest := r.model.OperationTime()
	r.mu.Unlock()
	switch r.read.at = at; {
	case !given:
		r.read.at = newest
	case int64(at.T) < int64(newest.T)-snapshotWindow:
		r.fail(refuse(codeSnapshotTooOld, "Read timestamp Timestamp(%d, %d) is older than the oldest available timestamp.", at.T, at.I))
	}
}

// awaitClusterTime waits until the member has replicated up to afterClusterTime.
func (r *request) awaitClusterTime() error {
	if r.read.after.IsZero() {
		return nil
	}
	for {
		r.mu.Lock()
		last, now, changed := r.model.LastWrite(), r.model.ClusterTime(), r.changed
		isPrimary := r.model.IsPrimary()
		r.mu.Unlock()
		switch {
		case r.read.after.After(now):
			return refuse(codeInvalidOptions, "readConcern afterClusterTime value must not be greater than the current clusterTime. "+
				"Requested clusterTime: %v; current clusterTime: %v", r.read.after, now)
		case isPrimary || !r.read.after.After(last):
			return nil
		}
		if err := r.wait(changed); err != nil {
			return err
		}
	}
}

// awaitWriteConcern waits until the write concern is satisfied, and otherwise returns the
// writeConcernError. A fail point can supply that error instead.
func (r *request) awaitWriteConcern(reply bson.D, fired *failPoint) bson.D {
	if fired != nil && fired.concern != nil {
		return fired.concern
	}
	if r.command == nil || !r.command.writes || r.model.Standalone() ||
		r.transaction && r.name != "commitTransaction" && r.name != "abortTransaction" {
		return nil
	}
	if r.write.unknown != "" {
		return concernErrorDocument(codeUnknownWriteConcern,
			"No write concern mode named '"+r.write.unknown+"' found in replica set configuration")
	}
	members := 1
	if set := r.model.Set(); set != nil {
		members = len(set.Members())
	}
	if r.write.members > int64(members) {
		return concernErrorDocument(codeUnsatisfiable, "Not enough data-bearing nodes")
	}
	// Commands that failed and aggregations do not wait unless they wrote. Source:
	// src/mongo/db/service_entry_point_mongod.cpp, waitForWriteConcern.
	if (has(reply, "code") || r.name == "aggregate") && !r.wrote {
		return nil
	}
	until := r.clock().Add(r.write.timeout)
	for {
		r.mu.Lock()
		if !r.observed {
			r.oplogLen, r.initialStateChanges, r.observed = r.model.OplogLen(), r.model.StateChanges(), true
		}
		done := r.model.MajorityCommitted(r.oplogLen)
		if !r.write.majority {
			done = r.model.Replicated(r.oplogLen) >= int(r.write.members)
		}
		// After a role change the entry may have been rolled back and its oplog position reused.
		stillPrimary, changed := r.model.IsPrimary() && r.model.StateChanges() == r.initialStateChanges, r.changed
		r.mu.Unlock()
		if !stillPrimary {
			return concernErrorDocument(189, "Primary stepped down while waiting for replication")
		}
		if done {
			return nil
		}
		timeout := time.Duration(-1)
		if r.write.timeout > 0 {
			timeout = max(0, until.Sub(r.clock()))
		}
		timedOut, err := r.await(changed, timeout, nil)
		switch {
		case err != nil:
			return concernErrorDocument(codeInterruptedAtShutdown, "interrupted at shutdown")
		case timedOut:
			problem := concernErrorDocument(codeWriteConcernFailed, "waiting for replication timed out")
			return append(problem, bson.E{Key: "errInfo", Value: bson.D{{Key: "wtimeout", Value: true}}})
		}
	}
}

func concernErrorDocument(code int32, message string) bson.D {
	serverErr := refuse(code, "%s", message)
	return bson.D{
		{Key: "code", Value: code}, {Key: "codeName", Value: serverErr.CodeName}, {Key: "errmsg", Value: message},
	}
}

// checkReadPreference rejects an unknown mode. The code is BadValue, from the enumeration parser in
// src/mongo/client/read_preference.cpp; old servers used FailedToParse. Source: manual, "Read
// Preference".
func (r *request) checkReadPreference() error {
	if !has(r.document, "$readPreference") {
		return r.err
	}
	preference := arguments{document: r.embedded("$readPreference")}
	mode := preference.text("mode")
	r.fail(preference.err)
	switch {
	case r.err != nil:
		return r.err
	case !has(preference.document, "mode"):
		return refuse(codeNoSuchKey, "Missing expected field \"mode\"")
	case !slices.Contains(readModes, mode):
		return refuse(codeBadValue, "Could not parse $readPreference mode '%s'. Only the modes %q are supported. :: caused by :: "+
			"Enumeration value '%s' for field 'mode' is not a valid value.", mode, readModes, mode)
	}
	return nil
}

var readModes = []string{"primary", "primaryPreferred", "secondary", "secondaryPreferred", "nearest"}

// readsLaggingSecondary reports whether a lagging secondary serves the read. With primaryPreferred
// the primary serves it.
func (r *request) readsLaggingSecondary() bool {
	if r.connection.env == nil || r.connection.env.Secondary == nil || r.transaction || !r.secondaryOK() {
		return false
	}
	if r.name == "aggregate" {
		if mongosim.Writes(r.documents("pipeline")) {
			return false
		}
	} else if r.command.writes {
		return false
	}
	mode, _ := find(r.embedded("$readPreference"), "mode")
	return mode != "primaryPreferred"
}

// secondaryOK reports whether the read preference allows a secondary.
func (r *request) secondaryOK() bool {
	mode, _ := find(r.embedded("$readPreference"), "mode")
	return mode != nil && mode != "primary"
}
