package wire

import (
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Handshake, monitoring and replica set commands.

func (r *request) versionString() string {
	n := r.model.Version().Numbers()
	return fmt.Sprintf("%d.%d.%d", n[0], n[1], n[2])
}

func (r *request) buildInfo() (bson.D, error) {
	n := r.model.Version().Numbers()
	return bson.D{
		{Key: "version", Value: r.versionString()},
		{Key: "versionArray", Value: bson.A{n[0], n[1], n[2], int32(0)}},
		{Key: "gitVersion", Value: "none: this is internal/backend/mongo/wire, a model"},
		{Key: "modules", Value: bson.A{}},
		{Key: "bits", Value: int32(64)},
		{Key: "debug", Value: false},
		{Key: "maxBsonObjectSize", Value: int32(maxDocumentSize)},
		{Key: "storageEngines", Value: bson.A{"mongosim"}},
	}, nil
}

// hello returns the model's hello plus connection-specific fields. If the client sends a
// topologyVersion, the reply waits for a newer one, at most maxAwaitTimeMS. Source: driver
// specification "Server Discovery and Monitoring", "Streaming protocol".
func (r *request) hello() (bson.D, error) {
	if client := r.embedded("client"); client != nil {
		application, _ := find(client, "application")
		if d, ok := application.(bson.D); ok {
			name, _ := find(d, "name")
			r.connection.appName, _ = name.(string)
		}
	}
	wait := time.Duration(r.notNegative("maxAwaitTimeMS")) * time.Millisecond
	known := r.embedded("topologyVersion")
	if r.err != nil {
		return nil, r.err
	}
	if known == nil {
		r.exhaust = false
	} else if err := r.awaitTopology(known, wait); err != nil {
		return nil, err
	}
	hello := r.helloDocument()
	if r.exhaust { // the next streamed reply waits for a change from this version
		version, _ := find(hello, "topologyVersion")
		r.document = withField(r.document, "topologyVersion", version)
	}
	return hello, nil
}

func withField(d bson.D, key string, value any) bson.D {
	d = slices.Clone(d)
	for i := range d {
		if d[i].Key == key {
			d[i].Value = value
		}
	}
	return d
}

// awaitTopology waits for another topology version.
func (r *request) awaitTopology(known bson.D, wait time.Duration) error {
	until := r.clock().Add(wait)
	for {
		r.mu.Lock()
		current, elected := r.topologyVersionLocked(), r.elected
		r.mu.Unlock()
		if !sameVersion(known, current) {
			return nil
		}
		if timedOut, err := r.await(elected, max(0, until.Sub(r.clock())), nil); timedOut || err != nil {
			return err
		}
	}
}

func (r *request) topologyVersion() bson.D {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.topologyVersionLocked()
}

// topologyVersionLocked changes whenever the member's role does. The caller holds the lock.
func (r *request) topologyVersionLocked() bson.D {
	return bson.D{{Key: "processId", Value: r.process}, {Key: "counter", Value: r.model.StateChanges()}}
}

func sameVersion(a, b bson.D) bool {
	processA, _ := find(a, "processId")
	processB, _ := find(b, "processId")
	known, current := arguments{document: a}, arguments{document: b}
	return processA == processB && known.number64("counter") >= current.number64("counter")
}

func (r *request) helloDocument() bson.D {
	r.mu.Lock()
	defer r.mu.Unlock()
	reply, err := r.model.Run(r.now(), "admin", store.Command{Kind: store.Hello})
	if err != nil {
		return nil
	}
	overrides := bson.D{{Key: "helloOk", Value: true}, {Key: "connectionId", Value: r.connection.id}}
	primary, _ := find(reply.Document, "isWritablePrimary")
	if r.name != "hello" {
		overrides = append(overrides, bson.E{Key: "ismaster", Value: primary})
	}
	if has(reply.Document, "setName") {
		me := r.connection.address
		hosts := bson.A{me} // a single-member set uses the address that the client dialed
		leader := me
		if len(r.nodes) > 1 {
			hosts, leader = r.hosts()
		}
		overrides = append(overrides, bson.E{Key: "hosts", Value: hosts}, bson.E{Key: "me", Value: me})
		if r.connection.streaming {
			overrides = append(overrides, bson.E{Key: "topologyVersion", Value: r.topologyVersionLocked()})
		}
		if primary == true {
			leader = me
		}
		if leader != "" && (primary == true || len(r.nodes) > 1) {
			overrides = append(overrides, bson.E{Key: "primary", Value: leader})
		}
	}
	known := append(slices.Clone(overrides), bson.D{{Key: "hosts"}, {Key: "me"}, {Key: "primary"}, {Key: "ok"}}...)
	hello := slices.DeleteFunc(slices.Clone(reply.Document), func(e bson.E) bool { return has(known, e.Key) })
	return append(hello, overrides...)
}

// hosts are the addresses of all members, and of the primary.
func (r *request) hosts() (all bson.A, leader string) {
	set := r.nodes[0].model.Set()
	for _, n := range r.nodes {
		if n.address != "" {
			all = append(all, n.address)
		}
		if n.model == set.Primary() {
			leader = n.address
		}
	}
	return all, leader
}

func (r *request) connectionStatus() (bson.D, error) {
	return bson.D{{Key: "authInfo", Value: bson.D{
		{Key: "authenticatedUsers", Value: bson.A{}}, {Key: "authenticatedUserRoles", Value: bson.A{}},
	}}}, nil
}

func (r *request) whatsMyURI() (bson.D, error) {
	return bson.D{{Key: "you", Value: r.connection.remote()}}, nil
}

func (r *request) serverStatus() (bson.D, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return bson.D{
		{Key: "host", Value: r.connection.address}, {Key: "version", Value: r.versionString()}, {Key: "process", Value: "mongod"},
		{Key: "connections", Value: bson.D{
			{Key: "current", Value: int32(len(r.open))}, {Key: "available", Value: int32(1 << 15)},
			{Key: "totalCreated", Value: r.lastID.Load()},
		}},
		{Key: "storageEngine", Value: bson.D{{Key: "name", Value: "mongosim"}}},
		{Key: "localTime", Value: bson.NewDateTimeFromTime(r.now())},
	}, nil
}

func (r *request) getCommandLine() (bson.D, error) {
	return bson.D{{Key: "argv", Value: bson.A{"simrun", "serve"}}, {Key: "parsed", Value: bson.D{}}}, nil
}

func (r *request) currentOp() (bson.D, error) { return bson.D{{Key: "inprog", Value: bson.A{}}}, nil }

func (r *request) killOp() (bson.D, error) {
	return bson.D{{Key: "info", Value: "attempting to kill op"}}, nil
}

// replicaSetConfig returns the configuration as rs.conf() shows it. Source: manual,
// "replSetGetConfig" and "Replica Set Configuration".
func (r *request) replicaSetConfig() (bson.D, error) {
	if r.model.Standalone() {
		return nil, refuse(76, "not running with --replSet")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	members := bson.A{}
	for i, n := range r.nodes {
		address := n.address
		if address == "" {
			address = r.connection.address
		}
		members = append(members, bson.D{
			{Key: "_id", Value: int32(i)}, {Key: "host", Value: address},
			{Key: "arbiterOnly", Value: false}, {Key: "buildIndexes", Value: true},
			{Key: "hidden", Value: false}, {Key: "priority", Value: 1.0}, {Key: "tags", Value: bson.D{}},
			{Key: "secondaryDelaySecs", Value: int64(0)},
			{Key: "votes", Value: int32(1)},
		})
	}
	return bson.D{{Key: "config", Value: bson.D{
		{Key: "_id", Value: r.model.SetName()}, {Key: "version", Value: int32(1)},
		{Key: "term", Value: r.model.Term()}, {Key: "members", Value: members},
		{Key: "protocolVersion", Value: int64(1)}, {Key: "writeConcernMajorityJournalDefault", Value: true},
		{Key: "settings", Value: bson.D{
			{Key: "chainingAllowed", Value: true}, {Key: "heartbeatIntervalMillis", Value: int32(2000)},
			{Key: "heartbeatTimeoutSecs", Value: int32(10)},
			{Key: "electionTimeoutMillis", Value: int32(10000)}, {Key: "getLastErrorModes", Value: bson.D{}},
			{Key: "getLastErrorDefaults", Value: bson.D{{Key: "w", Value: int32(1)}, {Key: "wtimeout", Value: int32(0)}}},
		}},
	}}}, nil
}

func (r *request) replicaSetStatus() (bson.D, error) {
	if r.model.Standalone() {
		return nil, refuse(76, "not running with --replSet")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	members := bson.A{}
	for i, n := range r.nodes {
		state, text := int32(2), "SECONDARY"
		if n.model.IsPrimary() {
			state, text = 1, "PRIMARY"
		}
		members = append(members, bson.D{
			{Key: "_id", Value: int32(i)}, {Key: "name", Value: n.address}, {Key: "health", Value: 1.0}, {Key: "state", Value: state},
			{Key: "stateStr", Value: text}, {Key: "self", Value: n == r.connection.node},
		})
	}
	return bson.D{
		{Key: "set", Value: r.model.SetName()}, {Key: "date", Value: bson.NewDateTimeFromTime(r.now())},
		{Key: "members", Value: members},
	}, nil
}

// replicaSetStepDown demotes the primary for the given seconds. The only member of a set is then
// re-elected. Source: manual, "replSetStepDown".
func (r *request) replicaSetStepDown() (bson.D, error) {
	seconds := r.notNegative(r.name)
	if r.err != nil {
		return nil, r.err
	}
	if r.connection.env != nil {
		return nil, notImplemented("replSetStepDown in a simulated world")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.model.Standalone():
		return nil, refuse(76, "not running with --replSet")
	case !r.model.IsPrimary():
		return nil, refuse(10107, "not primary so can't step down")
	case len(r.nodes) == 1 && !r.flag("force"):
		return nil, refuse(262, "No electable secondaries caught up as of %s. "+
			"Please use the replSetStepDown command with the argument {force: true} "+
			"to force node to step down.", r.now().Format(time.RFC3339))
	}
	r.stepDown(r.model.Member(), time.Duration(seconds)*time.Second)
	return bson.D{}, nil
}

// stepDown demotes the primary, member, and elects another. If none can be elected, member is
// re-elected after span. The caller holds the lock.
func (s *Server) stepDown(member int, span time.Duration) {
	set := s.nodes[0].model.Set()
	set.StepDown(s.now(), member)
	for i := range s.nodes {
		if i != member && set.Elect(s.now(), i) == nil {
			s.replicateAndWake()
			return
		}
	}
	s.wake()
	s.afterFunc(span, func() {
		if set.Primary() == nil {
			// fails if the member was isolated meanwhile, which leaves no primary
			_ = set.Elect(s.now(), member)
		}
	})
}

// checkVersionedAPI rejects unknown Stable API versions. Source: manual, "Stable API".
func (r *request) checkVersionedAPI() error {
	version, given := find(r.document, "apiVersion")
	switch {
	case !given && (has(r.document, "apiStrict") || has(r.document, "apiDeprecationErrors")):
		return refuse(322, "Provided apiStrict and/or apiDeprecationErrors without passing apiVersion")
	case given && version != "1":
		return refuse(322, "API version must be \"1\"")
	}
	return nil
}
