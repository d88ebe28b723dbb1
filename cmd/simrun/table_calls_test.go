//go:build fencepost_integration

package main

// A worker's outside calls, and what a table must leave alone: other data, and secrets.

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/chaos/netguard"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

const doubledCharge = "FAIL  doubled in POST pay.example/charges"

func TestADoubledChargeFailsOnMongoDB(t *testing.T) {
	t.Parallel()
	uri := localmongo.ForTest(t, localmongo.Config{Members: 1}).URI()
	flags := []string{"--only", "crash-after-side-effect", "--mongodb", uri}
	wantParts(t, wantJobsTable(t, exitViolated, []string{"-silent", "-charge", "plain", "-provider", "https://pay.example"}, flags...), doubledCharge)
	wantParts(t, wantJobsTable(t, exitHolds, keyedCharge, flags...), "its idempotency key is known")
	expectNoChaosDatabase(t, uri)
}

func TestTheREADMEsWorkerOnNodeChargesTwiceUntilItIsFixed(t *testing.T) {
	if os.Getenv("FENCEPOST_NODE") == "" {
		t.Skip("set FENCEPOST_NODE=1 to install MongoDB's driver for Node")
	}
	t.Parallel()
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("../../examples/status-field")); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("npm", "install", "--prefix", folder, "--no-audit", "--no-fund").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	worker := filepath.Join(folder, "worker.mjs")
	flags := []string{"--publisher", "node " + filepath.Join(folder, "publish.mjs"), "--uri-env", "MONGODB_URI", "--only", "crash-after-side-effect"}
	wantParts(t, wantTable(t, exitViolated, "node "+worker, flags...), "FAIL  doubled in POST api.payments.example/v1/charges")
	_, fix, _ := strings.Cut(readFile(t, "../../README.md"), "```diff\n-")
	before, fix, _ := strings.Cut(fix, "\n+")
	after, _, _ := strings.Cut(fix, "\n")
	if err := os.WriteFile(worker, []byte(strings.Replace(readFile(t, worker), before, after, 1)), 0o666); err != nil {
		t.Fatal(err)
	}
	wantTable(t, exitHolds, "node "+worker, flags...)
}

func TestTheCallOfAnUnchangedWorkerOfTheProtocolIsJudged(t *testing.T) {
	t.Parallel()
	out := wantTable(t, exitViolated, service(t, "-silent", "-charge", "plain"), "--only", "heartbeat-stall")
	wantParts(t, out, doubledCharge, "Fencing: holds.")
}

func TestADirectConnectionIsRefusedUntilItIsRoutedOrExcepted(t *testing.T) {
	if err := netguard.Available(); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	var calls atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	defer server.Close()
	address := server.Listener.Addr().String()
	direct := []string{"-silent", "-write", "upsert", "-charge", "plain", "-provider", server.URL} // Go uses no proxy for loopback
	only := []string{"--only", "crash-after-side-effect"}

	out := wantJobsTable(t, exitViolated, direct, only...)
	wantParts(t, out, "connects to "+address+" directly", "--allow "+address, "INCONCLUSIVE")
	if calls.Load() > 0 {
		t.Error("the server was reached")
	}
	routed := []string{"-silent", "-charge", "plain", "-provider", "$PAY_URL"}
	out = wantJobsTable(t, exitViolated, routed, append(only, "--url-env", "PAY_URL", "--mock", "PAY_URL="+server.URL)...)
	wantParts(t, out, "FAIL  doubled in POST PAY_URL/charges")
	if calls.Load() == 0 {
		t.Error("the mock was not asked")
	}
	wantParts(t, wantJobsTable(t, exitHolds, direct, append(only, "--allow", address)...), "Not recorded, because of --allow: "+address)
}

func TestACallThatNeverSucceedsIsNotCompared(t *testing.T) {
	t.Parallel()
	mock := httptest.NewServer(http.NotFoundHandler())
	defer mock.Close()
	out := wantJobsTable(t, exitViolated, []string{"-silent", "-charge", "careless"},
		"--only", "crash-after-side-effect", "--mock", "pay.example="+mock.URL, "--mock", "mial.example="+mock.URL)
	wantParts(t, out, "POST pay.example/charges gets the status 404", "INCONCLUSIVE", "check the spelling: mial.example")
}

func TestAFieldOfTheJobAndAnotherDatabaseAreCompared(t *testing.T) {
	t.Parallel()
	out := wantJobsTable(t, exitViolated, []string{"-silent", "-pays", "-write", "insert", "-ledger", "accounting"},
		"--only", "crash after update jobs (paidCents)", "--known", "doubled in jobs.attempt")
	wantParts(t, out, "FAIL  doubled in jobs.paidCents", "FAIL  doubled in accounting/ledger")
}

func TestDataThatCannotBeComparedIsInconclusive(t *testing.T) {
	long.Only(t)
	t.Parallel()
	flags := []string{"-silent", "-write", "unsteady"}
	out := wantJobsTable(t, exitViolated, flags, "--only", "crash-before-handler")
	wantParts(t, out, "INCONCLUSIVE", "this cannot be compared", "ledger.")
	wantJobsTable(t, exitHolds, flags, "--only", "crash-before-handler", "--ignore", "ledger.blob")
}

// usersServer starts the model with one document of its user in shop.jobs.
func usersServer(t *testing.T) (uri string, wantUnchanged func()) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	uri, stop, err := player.Serve(self, "model", "--listen", "127.0.0.1:0", "--members", "3")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = stop() })
	shop := mongoClient(t, uri).Database("shop")
	job := bson.M{"_id": "mine", "status": "open", "due": bson.DateTime(0)}
	if _, err := shop.Collection("jobs").InsertOne(t.Context(), job); err != nil {
		t.Fatal(err)
	}
	return uri, func() {
		t.Helper()
		names, err := shop.ListCollectionNames(t.Context(), bson.D{})
		if err != nil || len(names) != 1 || shop.Collection("jobs").FindOne(t.Context(), job).Err() != nil {
			t.Errorf("the user's database has changed: %q, %v", names, err)
		}
		expectNoChaosDatabase(t, uri)
	}
}

func TestADatabaseWithDocumentsIsNeverChanged(t *testing.T) {
	t.Parallel()
	uri, wantUnchanged := usersServer(t)
	flags := []string{"-silent", "-write", "upsert"}
	wantParts(t, wantJobsTable(t, exitUsage, flags, "--mongodb", uri, "--database", "shop", "--parallel", "1"), "shop already has documents in jobs")
	wantParts(t, wantJobsTable(t, exitUsage, append(flags, "-ledger", "shop"), "--mongodb", uri), "writes to the database shop")
	wantUnchanged()
}

func TestAPublisherThatIgnoresItsConnectionStringChangesNothing(t *testing.T) {
	if err := netguard.Available(); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	uri, wantUnchanged := usersServer(t)
	worker := service(t, "-jobs", "-silent", "-write", "upsert")
	out := wantTable(t, exitViolated, worker, "--only", "crash-before-handler",
		"--publisher", player.URIVariable+"='"+strings.Replace(uri, "/?", "/shop?", 1)+"' "+worker+" -publish")
	wantParts(t, out, "publisher connects to the MongoDB at", "--uri-env", "INCONCLUSIVE")
	wantUnchanged()
}

func TestAServerWithOtherDataStepsDownOnlyIfAllowed(t *testing.T) {
	t.Parallel()
	uri, wantUnchanged := usersServer(t)
	expectChaos(t, exitViolated, "INCONCLUSIVE: the server has other data, in shop", "--scenario", "failover", "--mongodb", uri)
	expectChaos(t, exitHolds, "failover", "--scenario", "failover", "--mongodb", uri, "--step-down")
	wantUnchanged()
}

func TestAGateShowsEachRowAndNoSecret(t *testing.T) {
	t.Parallel()
	const secret = "made-up-credential"
	for known, wantExit := range map[string]int{"doubled in POST pay.example/charges": exitHolds, "fencing": exitViolated} {
		t.Run(known, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			worker := service(t, "-jobs", "-silent", "-charge", "plain")
			file, err := json.Marshal(map[string]any{"report": folder, "strict": true, "table": map[string]any{
				"worker": "PAY_SECRET=" + secret + " " + worker, "publisher": worker + " -publish", "workers": 2,
				"only": "crash-after-", "known": known,
			}})
			path := filepath.Join(t.TempDir(), "gate.yaml")
			if err != nil || os.WriteFile(path, file, 0o666) != nil {
				t.Fatal("cannot write the gate's file: ", err)
			}
			exit, out, stderr := simrun("gate", path)
			if exit != wantExit {
				t.Errorf("want exit %d, got %d:\n%s%s", wantExit, exit, out, stderr)
			}
			junit := readFile(t, filepath.Join(folder, "junit.xml"))
			wantParts(t, junit, `name="crash-after-side-effect"`, `name="crash-after-history-error"`, `<skipped message="no such window`)
			if wantExit == exitHolds {
				wantParts(t, junit, `<skipped message="known failure: `+known)
			} else {
				wantParts(t, junit, "| charging with xxxxx", "POST pay.example/charges: 200", "update jobs (status)")
			}
			wantParts(t, readFile(t, filepath.Join(folder, "index.html")), `<th scope="row">crash-after-side-effect</th>`)
			files, _ := filepath.Glob(filepath.Join(folder, "*.*"))
			for _, file := range files {
				out += readFile(t, file)
			}
			wantNone(t, out+stderr, secret)
		})
	}
}
