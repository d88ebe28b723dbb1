//go:build fencepost_integration

package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The tests named OnMongoDB need FENCEPOST_MONGODB=local; .ci/mongodb runs them.

const chaosPassword = "hunter2"

// expectChaos checks the exit code and the output of a run, and that it reveals no password.
func expectChaos(t *testing.T, wantExit int, wantText string, args ...string) {
	t.Helper()
	dir := t.TempDir()
	exit, out, stderr := simrun(append([]string{"chaos", "--report", dir, "--save", dir}, args...)...)
	if out += stderr; exit != wantExit || !strings.Contains(out, wantText) {
		t.Errorf("%q: exit %d, want %d with %q:\n%s", args, exit, wantExit, wantText, out)
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.*"))
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		out += string(text)
	}
	if at := strings.Index(out, chaosPassword); at >= 0 {
		t.Errorf("%q reveals the password after %q", args, out[max(0, at-80):at])
	}
}

func mongoClient(t *testing.T, uri string) *mongo.Client {
	t.Helper()
	client, err := mongo.Connect(options.Client().ApplyURI(uri))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Disconnect(context.Background()) })
	return client
}

func expectNoChaosDatabase(t *testing.T, uri string) {
	t.Helper()
	filter := bson.M{"name": bson.M{"$regex": "^chaos_"}}
	if left, err := mongoClient(t, uri).ListDatabaseNames(t.Context(), filter); err != nil || len(left) > 0 {
		t.Errorf("databases left behind: %v, %v", left, err)
	}
}

func TestChaosRedactsMalformedConnectionStrings(t *testing.T) {
	for form, want := range map[string]string{
		"mongdb://me:$@127.0.0.1:1":                            "mongdb://me:xxxxx@",
		"mongodb://me:$/%zz@127.0.0.1:1":                       "percent-encode",
		"mongo://127.0.0.1:1/?tlsCertificateKeyFilePassword=$": "Password=xxxxx",
	} {
		uri := strings.ReplaceAll(form, "$", chaosPassword)
		expectChaos(t, exitUsage, want, "--mongodb", uri)
		t.Setenv("CHAOS_URI", uri)
		expectChaos(t, exitUsage, "the connection string", "--mongodb", "env=CHAOS_URI")
	}
	expectChaos(t, exitUsage, "CHAOS_UNSET is not set", "--mongodb", "env=CHAOS_UNSET")
}

func TestChaosIgnoresTheOperatorsServer(t *testing.T) {
	t.Setenv("FENCEPOST_MONGODB_URI", "production")
	t.Setenv("FENCEPOST_TEST_MONGODB_URI", "")
	expectChaos(t, exitUsage, "FENCEPOST_TEST_MONGODB_URI is not set", "--mongodb", "env")
	expectChaos(t, exitUsage, "exit status 7", "--uri-env", "OWN", "--load", "sleep 9",
		"--worker", `test "$FENCEPOST_MONGODB_URI" = "$OWN" && exit 7`)
}

func TestChaosOnMongoDBRecoversFromEveryCrash(t *testing.T) {
	uri := localmongo.ForTest(t, localmongo.Config{Members: 3}).URI()
	t.Setenv(localmongo.URIVariable, uri)
	for _, s := range scenarios.All {
		if s.Row != nil {
			expectChaos(t, exitHolds, "SIGKILL", "--scenario", s.Name, "--mongodb", "env")
		}
	}
	expectChaos(t, exitViolated, "FAIL  I3 fencing",
		"--mutant", "order-lease-taken", "--duration", "2s", "--mongodb", "env")
	expectNoChaosDatabase(t, uri)
}

func TestChaosOnMongoDBThroughARouter(t *testing.T) {
	t.Parallel()
	uri := localmongo.RouterForTest(t)
	expectChaos(t, exitHolds, "SIGKILL", "--scenario", "crash-after-side-effect", "--mongodb", uri)
	expectChaos(t, exitViolated, "INCONCLUSIVE: mongos", "--scenario", "failover", "--mongodb", uri)
	expectNoChaosDatabase(t, uri)
}

func TestChaosOnMongoDBWithRestrictedUsers(t *testing.T) {
	t.Parallel()
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("onlyForThisTest"), 0o600); err != nil {
		t.Fatal(err)
	}
	uri := localmongo.ForTest(t, localmongo.Config{Members: 1, Args: []string{"--keyFile", key}}).URI()
	createUser := func(as, role, database string) string {
		err := mongoClient(t, as).Database("admin").RunCommand(t.Context(), bson.D{
			{Key: "createUser", Value: role}, {Key: "pwd", Value: chaosPassword},
			{Key: "roles", Value: bson.A{bson.M{"role": role, "db": database}}},
		}).Err()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Replace(uri, "//", "//"+role+":"+chaosPassword+"@", 1)
	}
	root := createUser(uri, "root", "admin")
	shop, writer := createUser(root, "readWrite", "shop"), createUser(root, "readWriteAnyDatabase", "admin")

	expectChaos(t, exitHolds, "root:xxxxx@", "--scenario", "failover", "--mongodb", root)
	expectChaos(t, exitUsage, "use --database", "--scenario", "no-faults", "--mongodb", shop)
	expectChaos(t, exitHolds, "no failover was injected",
		"--duration", "2s", "--mongodb", shop, "--database", "shop")
	expectChaos(t, exitViolated, "INCONCLUSIVE", "--scenario", "failover", "--mongodb", writer)
	expectChaos(t, exitViolated, "FAIL  I14",
		"--duration", "1s", "--mutant", "failure-as-success", "--mongodb", writer)
	expectChaos(t, exitUsage, "xxxxx@", "--mongodb", writer,
		"--worker", "echo $FENCEPOST_MONGODB_URI >&2; exit 3", "--load", "sleep 9")
	expectNoChaosDatabase(t, root)
}
