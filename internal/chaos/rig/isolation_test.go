package rig

import (
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
)

func TestACommandReachesAPrivateDatabaseAndNeverWritesAUsedOne(t *testing.T) {
	client, err := mongo.Connect(options.Client().SetHosts([]string{t.TempDir() + "/unused.sock"}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Disconnect(t.Context())
	d := &Database{Database: client.Database("run")}
	d.others.actual = map[string]string{"empty": "run_1", "used": ""}
	const refused = "the write was refused"
	for text, want := range map[string]string{
		`{"insert": "a", "$db": "run"}`:    `"$db":"run"`,
		`{"insert": "a", "$db": "empty"}`:  `"$db":"run_1"`,
		`{"getMore": 1, "$db": "run_1"}`:   `"$db":"run_1"`,
		`{"find": "a", "$db": "used"}`:     `"$db":"used"`,
		`{"saslStart": 1, "$db": "empty"}`: `"$db":"empty"`,

		`{"commitTransaction": 1, "$db": "admin"}`:                        `"$db":"admin"`,
		`{"bulkWrite": 1, "nsInfo": [{"ns": "empty.a"}], "$db": "admin"}`: `"ns":"run_1.a"`,

		`{"aggregate": "a", "pipeline": [{"$out": {"db": "empty", "coll": "b"}}], "$db": "run"}`:            `"db":"run_1"`,
		`{"aggregate": "a", "pipeline": [{"$merge": {"into": {"db": "used", "coll": "b"}}}], "$db": "run"}`: refused,

		`{"aggregate": "a", "pipeline": [{"$out": "b"}], "$db": "used"}`: refused,
		`{"bulkWrite": 1, "nsInfo": [{"ns": "used.a"}], "$db": "admin"}`: refused,
		`{"renameCollection": "used.a", "to": "run.a", "$db": "admin"}`:  refused,

		`{"dropDatabase": 1, "$db": "used"}`:    refused,
		`{"createIndexes": "a", "$db": "used"}`: refused,
		`{"insert": "a", "$db": "admin"}`:       refused,
	} {
		body, header := parseCommand(t, text), make(wire.Frame, 20)
		copy(header[12:], []byte{0xdd, 0x07}) // OP_MSG
		request, err := withBody(header, body)
		if err != nil {
			t.Fatal(err)
		}
		var got []byte
		request, _, err = d.confine(t.Context(), request, mongocmd.Parse(body))
		if err == nil {
			body, err = request.Body()
		}
		if err == nil {
			got, err = bson.MarshalExtJSON(body, false, false)
		}
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), want) {
			t.Errorf("%s: want %s, got %s", text, want, got)
		}
	}
}

func parseCommand(t *testing.T, text string) (body bson.D) {
	t.Helper()
	if err := bson.UnmarshalExtJSON([]byte(text), false, &body); err != nil {
		t.Fatal(err)
	}
	return body
}

func TestProxyURIKeepsClientOptions(t *testing.T) {
	for uri, want := range map[string]string{
		"mongodb://a:1,b:2/?replicaSet=other":                "mongodb://gate:3/db?replicaSet=rs",
		"mongodb://a:1/?directConnection=true&maxPoolSize=7": "mongodb://gate:3/db?replicaSet=rs&maxPoolSize=7",
		"mongodb://me:p%40ss@a:1/shop?tls=true&retryWrites=false": "mongodb://me:p%40ss@gate:3/db?replicaSet=rs&" +
			"authSource=shop&retryWrites=false",
		"mongodb://me:x@a:1/shop?authSource=admin&tlsInsecure=true":   "mongodb://me:x@gate:3/db?replicaSet=rs&authSource=admin",
		"mongodb://a:1/?readConcernLevel=majority&compressors=snappy": "mongodb://gate:3/db?replicaSet=rs&readConcernLevel=majority",
	} {
		parsed, err := connstring.ParseAndValidate(uri)
		if err != nil {
			t.Fatal(err)
		}
		client, err := mongo.Connect(options.Client().ApplyURI("mongodb://nowhere.invalid"))
		if err != nil {
			t.Fatal(err)
		}
		d := &Database{Database: client.Database("db"), uri: parsed, set: "rs"}
		if got := d.proxyURI("gate:3"); got != want {
			t.Errorf("%s: %s, want %s", uri, got, want)
		}
		if err := client.Disconnect(t.Context()); err != nil {
			t.Error(err)
		}
	}
}
