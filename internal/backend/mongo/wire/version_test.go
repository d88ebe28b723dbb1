package wire

import (
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

func TestServerReportsItsVersion(t *testing.T) {
	wires := map[mongosim.Version]int32{mongosim.V44: 9, mongosim.V50: 13, mongosim.V60: 17, mongosim.V70: 21, mongosim.V80: 25}
	for _, version := range mongosim.Versions {
		c := dial(t, newServer(t, mongosim.Options{Version: version}, nil))
		if got := c.ok(d("hello", int32(1))).Lookup("maxWireVersion").Int32(); got != wires[version] {
			t.Errorf("%s: wire version %d, want %d", version, got, wires[version])
		}
		info := c.ok(d("buildInfo", int32(1)))
		text, major := info.Lookup("version").StringValue(), info.Lookup("versionArray", "0").Int32()
		if !strings.HasPrefix(text, string(version)+".") || major != int32(version[0]-'0') {
			t.Errorf("%s: it says %s", version, info)
		}
		compatible := c.admin(d("getParameter", int32(1), "featureCompatibilityVersion", int32(1)))
		if got := compatible.Lookup("featureCompatibilityVersion", "version").StringValue(); got != string(version) {
			t.Errorf("%s: compatible with %s", version, got)
		}
	}
}

// MongoDB's specification tests have the fields that 4.4 lacks; see SPECIFICATIONS.md.
func TestServerRefusesNewerCommandsAndFields(t *testing.T) {
	for _, c := range []struct {
		since   mongosim.Version
		code    int32
		command bson.D
	}{
		{
			mongosim.V80, codeCommandNotFound, d("bulkWrite", int32(1),
				"ops", bson.A{d("insert", int32(0), "document", one)}, "nsInfo", bson.A{d("ns", "app.c")}),
		},
		{
			mongosim.V80, codeUnknownField, d("update", "c", "updates", bson.A{
				d("q", bson.D{}, "u", d("$inc", d("n", int32(1))), "sort", d("n", int32(1))),
			}),
		},
		{mongosim.V70, 26, d("drop", "nothing")},
		{mongosim.V60, codeUnknownField, d("create", "c", "changeStreamPreAndPostImages", d("enabled", true))},
		{mongosim.V50, codeFailedToParse, d("find", "c", "let", d("x", int32(1)))},
	} {
		for _, version := range mongosim.Versions {
			reply := dial(t, newServer(t, mongosim.Options{Version: version}, nil)).onAdmin(c.command)
			code, _ := reply.Lookup("code").AsInt64OK()
			if succeeded(reply) == version.Before(c.since) || code != 0 && code != int64(c.code) {
				t.Errorf("%s: %v: got %v; it is allowed since %s", version, c.command, reply, c.since)
			}
		}
	}
}

// Source: manual, "Write Concern", "Implicit Default Write Concern".
func TestWritesWaitForAMajorityByDefaultSinceMongoDB50(t *testing.T) {
	for _, version := range []mongosim.Version{mongosim.V44, mongosim.V50} {
		model := mongosim.NewReplicaSet(mongosim.Options{Version: version}, 3).Primary()
		r := &request{Server: NewServer(Options{Model: model}), model: model}
		r.readWriteConcern()
		if r.write.majority == version.Before(mongosim.V50) {
			t.Errorf("%s: %+v", version, r.write)
		}
		r.Close()
	}
}
