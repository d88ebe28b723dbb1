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
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/loopback"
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

// wantFixed runs a table on a copy of an example for Node, in a network with no way out. It
// must fail with some texts, and pass once the first diff of a page is applied.
func wantFixed(t *testing.T, example, page string, wantFailure ...string) (failed, passed string) {
	t.Helper()
	if os.Getenv("FENCEPOST_NODE") == "" {
		t.Skip("set FENCEPOST_NODE=1 to install the example's packages for Node")
	}
	t.Parallel()
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS("../../examples/"+example)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("npm", "install", "--prefix", folder, "--no-audit", "--no-fund").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	worker := filepath.Join(folder, "worker.mjs")
	flags := []string{
		"--worker", "node " + worker, "--publisher", "node " + filepath.Join(folder, "publish.mjs"),
		"--only", "crash-after-side-effect",
	}
	failed = wantIsolatedTable(t, exitViolated, flags...)
	wantParts(t, failed, wantFailure...)
	_, fix, _ := strings.Cut(readFile(t, "../../"+page), "```diff\n-")
	before, fix, _ := strings.Cut(fix, "\n+")
	after, _, _ := strings.Cut(fix, "\n")
	if err := os.WriteFile(worker, []byte(strings.Replace(readFile(t, worker), before, after, 1)), 0o666); err != nil {
		t.Fatal(err)
	}
	return failed, wantIsolatedTable(t, exitHolds, flags...)
}

func wantIsolatedTable(t *testing.T, wantExit int, flags ...string) string {
	t.Helper()
	command := loopback.Command(t, append([]string{"table", "--workers", "2", "--parallel", "1"}, flags...)...)
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != wantExit {
		t.Errorf("want exit %d, got %v:\n%s", wantExit, err, out)
	}
	return string(out)
}

func TestTheREADMEsWorkerOnNodeChargesTwiceUntilItIsFixed(t *testing.T) {
	wantFixed(t, "status-field", "README.md", "FAIL  doubled in POST api.payments.example/v1/charges")
}

func TestStripesSDKOnNodeChargesTwiceUntilItGetsAKey(t *testing.T) {
	const page = "docs/engine/chaos.md"
	failed, passed := wantFixed(t, "stripe", page, "attempt has sent a new key")
	documented.BlockWith(t, "../../"+page, "FAIL  doubled in POST api.stripe.com").ExpectIn(t, failed)
	documented.BlockWith(t, "../../"+page, "It rests on these hosts").ExpectIn(t, passed)
}

func TestAWorkerWithItsOwnAgentAFixedPortAndALongLeaseIsJudged(t *testing.T) {
	t.Parallel()
	worker := service(t, "-jobs", "-silent", "-charge", "plain", "-provider", "https://pay.example", "-own-agent",
		"-lease", "10m", "-listen", "127.0.0.1:8080")
	out := wantIsolatedTable(t, exitViolated, "--worker", worker, "--publisher", worker+" -publish", "--only", "heartbeat-stall", "-v")
	wantInOrder(t, out, "job on after 1", "Fencing: holds", doubledCharge, "fix: an idempotency key that stays the same", "accept: ")
}

func TestAKeyWithAnotherBodyIsRefusedAndReported(t *testing.T) {
	t.Parallel()
	out := wantJobsTable(t, exitViolated, []string{"-silent", "-charge", "changing", "-flaw", "limited"}, "--only", "crash-after-side-effect")
	wantParts(t, out, "FAIL  changed in POST pay.example/charges", "fix: send the same request in every attempt", "422")
	wantNone(t, out, "FAIL  undone", "FAIL  convergence", "BROKEN")
}

func TestAConflictWithARunningRequestIsNotFinal(t *testing.T) {
	t.Parallel()
	flags, only := []string{"-silent", "-write", "upsert", "-charge"}, []string{"--only", "write-conflict before POST"}
	wantParts(t, wantJobsTable(t, exitViolated, append(flags, "final"), only...), "FAIL  lost in ledger", "fix: try again after the status 409")
	wantParts(t, wantJobsTable(t, exitHolds, append(flags, "keyed"), only...), "gets the status 409", "its idempotency key is known")
}

func TestACallThatIsAlwaysGivenUpFailsTheTableUntilItIsAccepted(t *testing.T) {
	t.Parallel()
	worker := service(t, "-charge", "keyed", "-jobs", "-silent", "-hangs-up")
	flags := []string{"--worker", worker, "--publisher", worker + " -publish", "--only", "crash-before-handler"}
	const line = "unchecked calls to metrics.example"
	wantParts(t, wantIsolatedTable(t, exitViolated, flags...), "ok: crash-before-handler", "SKIP  "+line+": the workers hang up")
	wantParts(t, wantIsolatedTable(t, exitHolds, append(flags, "--known", line)...), "ONLY IN PART")
}

func TestAWorkerThatNeverConnectsIsToldWhereItsConnectionStringIs(t *testing.T) {
	t.Parallel()
	const report = `echo "got ${MONGODB_URI%%:*} ${SHOP_DB%%:*}." >&2; exit 3`
	wantParts(t, wantTable(t, exitUsage, report), "got mongodb .", "is in FENCEPOST_MONGODB_URI, MONGODB_URI, ", "--uri-env NAME")
	wantParts(t, wantTable(t, exitUsage, report, "--uri-env", "SHOP_DB"), " mongodb.", "is in FENCEPOST_MONGODB_URI, SHOP_DB;")
	wantParts(t, wantTable(t, exitUsage, report, "--uri-env", "$SHOP_DB"), "without a dollar sign")
	wantParts(t, wantTable(t, exitUsage, report, "--only", "crash-after-effect"), "The rows are no fault, crash-before-handler, ")
}

func TestTheCallOfAnUnchangedWorkerOfTheProtocolIsJudged(t *testing.T) {
	t.Parallel()
	out := wantTable(t, exitViolated, service(t, "-silent", "-charge", "plain"), "--only", "heartbeat-stall")
	wantParts(t, out, doubledCharge, "Fencing: holds")
}

// standIn starts a provider on loopback, and returns the flags of a worker that charges there. Go
// uses no proxy for loopback.
func standIn(t *testing.T) (server *httptest.Server, calls *atomic.Int64, workerFlags []string) {
	calls = &atomic.Int64{}
	server = httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	t.Cleanup(server.Close)
	return server, calls, []string{"-silent", "-write", "upsert", "-charge", "plain", "-provider", server.URL}
}

func TestADirectConnectionIsRecordedUnlessItIsExcepted(t *testing.T) {
	t.Parallel()
	if !loopback.Only(t) {
		return
	}
	server, calls, direct := standIn(t)
	address := server.Listener.Addr().String()
	only := []string{"--only", "crash-after-side-effect"}

	wantParts(t, wantJobsTable(t, exitViolated, direct, only...), "FAIL  doubled in POST localhost/charges", "name it with --mock): localhost:")
	expectChaos(t, exitHolds, "name it with --mock): localhost:",
		"--worker", service(t, direct...), "--workers", "2", "--duration", "1s", "--publish", "order.created={}")
	if calls.Load() > 0 {
		t.Error("a server that nobody has named was asked")
	}
	routed := []string{"-silent", "-charge", "plain", "-provider", "$PAY_URL"}
	out := wantJobsTable(t, exitViolated, routed, append(only, "--url-env", "PAY_URL", "--mock", "PAY_URL="+server.URL)...)
	wantParts(t, out, "FAIL  doubled in POST PAY_URL/charges")
	if calls.Load() == 0 {
		t.Error("the mock was not asked")
	}
	wantParts(t, wantJobsTable(t, exitHolds, direct, append(only, "--allow", address)...), "idle time is not skipped: a host of --allow",
		"IT HOLDS: no check has failed.\nIt does not cover what the workers do at "+address+", because of --allow.\n")
}

func TestNoWorkerStartsWithoutTheGuardUnlessThatIsAccepted(t *testing.T) {
	if err := seccomp.Available(); err != nil {
		t.Skip(err)
	}
	t.Parallel()
	_, calls, direct := standIn(t)
	worker := service(t, append(direct, "-jobs")...)
	// A process can have only one listener, so simrun gets none under ours. So it is in WSL 2.
	unguardable := func(args ...string) (exit int, out string) {
		var printed strings.Builder
		command := exec.Command(os.Args[0], append(args, "--worker", worker, "--workers", "2")...)
		command.Stdout = &printed
		command.Stderr = &printed
		if _, err := seccomp.Start(command, nil, command.Start); err != nil {
			t.Fatal(err)
		}
		_ = command.Wait() // the exit status is checked
		return command.ProcessState.ExitCode(), printed.String()
	}
	table := []string{"table", "--publisher", worker + " -publish", "--only", "crash-before-handler"}
	for _, args := range [][]string{table, {"chaos", "--publish", "order.created={}"}} {
		exit, out := unguardable(args...)
		if exit != exitUsage || !strings.Contains(out, "accept that risk with --unguarded") || calls.Load() > 0 {
			t.Errorf("%s: got exit %d after %d calls:\n%s", args[0], exit, calls.Load(), out)
		}
	}
	exit, out := unguardable(append(table, "--unguarded")...)
	if exit != exitHolds || !strings.Contains(out, "It does not cover calls that have bypassed the proxy") || calls.Load() == 0 {
		t.Errorf("got exit %d after %d calls:\n%s", exit, calls.Load(), out)
	}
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
	uri, stop, err := rig.Serve(nil, self, "model", "--listen", "127.0.0.1:0", "--members", "3")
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
	t.Parallel()
	uri, wantUnchanged := usersServer(t)
	worker := service(t, "-jobs", "-silent", "-write", "upsert")
	out := wantTable(t, exitViolated, worker, "--only", "crash-before-handler",
		"--publisher", rig.URIVariable+"='"+strings.Replace(uri, "/?", "/shop?", 1)+"' "+worker+" -publish")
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
				wantInOrder(t, readFile(t, filepath.Join(folder, "index.html")), "fix: an idempotency key", "accept: under known")
			}
			wantParts(t, readFile(t, filepath.Join(folder, "index.html")), `">crash-after-side-effect</a></th>`)
			files, _ := filepath.Glob(filepath.Join(folder, "*.*"))
			for _, file := range files {
				out += readFile(t, file)
			}
			wantNone(t, out+stderr, secret)
		})
	}
}
