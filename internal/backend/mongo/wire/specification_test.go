//go:build fencepost_integration

package wire

import (
	// The suites that are run are tests of these packages; importing one makes the module, and what
	// its tests need, a dependency.
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	_ "go.mongodb.org/mongo-driver/mongo/integration/unified"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// MongoDB publishes its specification tests as data files. Version 1 of the official driver ships
// them with runners for both formats. The runners run unchanged against this server, and
// SPECIFICATIONS.md records the results per folder. The test fails if the run differs from that
// table.
//
// go test -tags fencepost_integration ./internal/backend/mongo/wire -run Specifications -update
// rewrites the table. Without LONG_TESTS=all or -update, only folders that break no connection run,
// and the table is not compared.

const (
	specificationModule = "go.mongodb.org/mongo-driver"
	specificationTable  = "SPECIFICATIONS.md"
)

// suites run concurrently, each against its own server. The driver waits half a second before it
// reconnects, and most cases in some folders break a connection, so those folders are split up.
var suites = []suite{
	{pkg: "mongo/integration/unified", run: unifiedFolders},
	{pkg: "mongo/integration/unified", run: unifiedFolders, standalone: true},
	{pkg: "mongo/integration/unified", run: unifiedFolders, version: mongosim.V44},
	{pkg: "mongo/integration/unified", run: unifiedFolders, version: mongosim.V60},
	{pkg: "mongo/integration", run: "^TestCrudSpec$"},
	{pkg: "mongo/integration", run: "^TestRetryableWritesSpec$/^b"},
	{pkg: "mongo/integration", run: "^TestRetryableWritesSpec$/^[c-f]"},
	{pkg: "mongo/integration", run: "^TestRetryableWritesSpec$/^[g-z]"},
	{pkg: "mongo/integration", run: "^TestUnifiedSpecs$/^retryable-reads$/^[ab]"},
	{pkg: "mongo/integration", run: "^TestUnifiedSpecs$/^retryable-reads$/^c"},
	{pkg: "mongo/integration", run: "^TestUnifiedSpecs$/^retryable-reads$/^[d-f]"},
	{pkg: "mongo/integration", run: "^TestUnifiedSpecs$/^retryable-reads$/^(g|list[A-C])"},
	{pkg: "mongo/integration", run: "^TestUnifiedSpecs$/^retryable-reads$/^(list[D-Z]|[m-z])"},
	{pkg: "mongo/integration", run: "^TestUnifiedSpecs$/^transactions$/^legacy$/^[a-q]"},
	{pkg: "mongo/integration", run: "^TestUnifiedSpecs$/^transactions$/^legacy$/^[r-z]"},
	{pkg: "mongo/integration", run: "^TestUnifiedSpecs$/^(convenient-transactions|read-write-concern)$"},
}

const (
	unifiedFolders = "^TestUnifiedSpec$/^(crud|change-streams|transactions|collection-management|" +
		"sessions|retryable-writes|run-command|index-management)"
	quickFolders = "^TestUnifiedSpec$/^(crud|collection-management|index-management|run-command)"
)

// suite is one run of a package of the driver, against a replica set of three members or a
// standalone.
type suite struct {
	pkg, run   string
	standalone bool
	version    mongosim.Version
}

// folders are the table's rows, each with the prefix of its test names.
var folders = []struct{ folder, prefix string }{
	{"change-streams", "TestUnifiedSpec/change-streams/"},
	{"collection-management", "TestUnifiedSpec/collection-management/"},
	{"convenient-transactions", "TestUnifiedSpecs/convenient-transactions/"},
	{"crud/unified", "TestUnifiedSpec/crud/unified/"},
	{"crud/v1/read", "TestCrudSpec/"},
	{"crud/v1/write", "TestCrudSpec/"},
	{"index-management", "TestUnifiedSpec/index-management/"},
	{"read-write-concern/operation", "TestUnifiedSpecs/read-write-concern/operation/"},
	{"retryable-reads", "TestUnifiedSpecs/retryable-reads/"},
	{"retryable-writes/legacy", "TestRetryableWritesSpec/"},
	{"retryable-writes/unified", "TestUnifiedSpec/retryable-writes/unified/"},
	{"run-command", "TestUnifiedSpec/run-command/"},
	{"sessions", "TestUnifiedSpec/sessions/"},
	{"transactions/legacy", "TestUnifiedSpecs/transactions/legacy/"},
	{"transactions/unified", "TestUnifiedSpec/transactions/unified/"},
}

// unmodelled are the cases that use features the model lacks. They must fail.
var unmodelled = []struct{ cases, reason string }{
	{`^collection-management/timeseries-collection\.json`, "time series collections are refused"},
	{`^collection-management/clustered-indexes\.json`, "clustered collections are refused"},
	{`^collection-management/modifyCollection-errorResponse\.json`, "prepareUnique is refused"},
}

func TestSpecificationsOfMongoDBMatchTheTable(t *testing.T) {
	module := goTool(t, "list", "-m", "-f", "{{.Dir}}", specificationModule)
	if !long.Asked() && !*golden.Update {
		results := runSuites(t, module, []suite{{pkg: suites[0].pkg, run: quickFolders}})
		for _, name := range casesOf(results) {
			_, file, below := strings.Cut(name, "/")
			if below && results[name].action == "fail" && notModelled(file) == "" {
				t.Errorf("%s fails:\n%s", name, results[name].output)
			}
		}
		return
	}
	results := runSuites(t, module, suites)
	var table strings.Builder
	failed := writeTable(t, &table, filepath.Join(module, "testdata"), results)
	for _, name := range failed {
		t.Errorf("%s fails:\n%s", name, results[name].output)
	}
	golden.Compare(t, specificationTable, table.String())
}

func goTool(t *testing.T, arguments ...string) string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", arguments...)
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("go %v: %v", arguments, err)
	}
	return strings.TrimSpace(string(out))
}

// result is the outcome of one test.
type result struct {
	action string // pass, fail, skip
	output string
}

func runSuites(t *testing.T, module string, suites []suite) map[string]result {
	var all sync.WaitGroup
	found, runners := make([]map[string]result, len(suites)), buildRunners(t, module, suites)
	for i, suite := range suites {
		all.Go(func() { found[i] = suite.execute(t, runners[suite.pkg]) })
	}
	all.Wait()
	results := map[string]result{}
	for _, one := range found { // in order, so the first skip reason wins
		for name, r := range one {
			if severity[r.action] > severity[results[name].action] {
				results[name] = r
			}
		}
	}
	return results
}

// runner is the test binary of a driver package, shared by its suites.
type runner struct {
	program, folder string
	test2json       string // converts the output to the format of "go test -json"
}

func buildRunners(t *testing.T, module string, suites []suite) map[string]runner {
	test2json, runners, folder := goTool(t, "tool", "-n", "test2json"), map[string]runner{}, t.TempDir()
	build := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-o", folder + string(filepath.Separator)}
	for _, suite := range suites {
		if _, known := runners[suite.pkg]; !known {
			build = append(build, specificationModule+"/"+suite.pkg)
			program := filepath.Join(folder, path.Base(suite.pkg)+".test")
			runners[suite.pkg] = runner{program, filepath.Join(module, filepath.FromSlash(suite.pkg)), test2json}
		}
	}
	goTool(t, build...)
	return runners
}

// severity ranks the outcomes of a case that several suites run: it must pass wherever it applies.
var severity = map[string]int{"skip": 1, "pass": 2, "fail": 3}

// execute runs the suite against a new server. The server returns documents in insertion order,
// which the tests rely on.
func (s suite) execute(t *testing.T, runner runner) map[string]result {
	members := []*mongosim.Server{mongosim.New(mongosim.Options{Standalone: true, Version: s.version})}
	if !s.standalone {
		members = mongosim.NewReplicaSet(mongosim.Options{Version: s.version}, 3).Members()
	}
	server := NewServer(Options{Model: members[0], Report: func(err error) { t.Log(err) }})
	defer server.Close()
	ctx, stop := context.WithCancel(t.Context())
	var hosts []string
	var listeners []net.Listener
	for range members {
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			t.Error(err)
			stop()
			return nil
		}
		hosts, listeners = append(hosts, listener.Addr().String()), append(listeners, listener)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(ctx, listeners...); err != nil {
			t.Error(err)
		}
	})
	defer serving.Wait()
	defer stop()
	uri := "mongodb://" + strings.Join(hosts, ",") + "/"
	if !s.standalone {
		uri += "?replicaSet=rs0"
	}
	for try := 1; ; try++ {
		command := exec.CommandContext(ctx, runner.test2json, runner.program, "-test.v=test2json", "-test.timeout=10m", "-test.run", s.run)
		command.Dir, command.Env = runner.folder, append(os.Environ(), "MONGODB_URI="+uri, "GOMAXPROCS=1") // many run at once
		var problems bytes.Buffer
		command.Stderr = &problems
		out, err := command.Output()
		var exit *exec.ExitError
		if err != nil && !errors.As(err, &exit) { // failing tests are judged by their names
			t.Errorf("%s %s: %v", s.pkg, s.run, err)
		}
		results, broken := readResults(out)
		if strings.Contains(broken, "could not detect topology kind") && try < maxAttempts {
			// The runner checks the topology at startup without waiting for discovery, which can
			// fail on a busy machine.
			continue
		}
		if broken != "" || len(results) == 0 {
			t.Errorf("the suite %s %s broke off: %s\n%s", s.pkg, s.run, broken, problems.String())
		}
		return results
	}
}

// maxAttempts limits the restarts of a runner that failed to detect the topology.
const maxAttempts = 5

// readResults parses go test -json output. broken is the output of a run that panicked.
func readResults(out []byte) (results map[string]result, broken string) {
	results = map[string]result{}
	for line := range bytes.Lines(out) {
		var event struct{ Action, Test, Output string }
		if json.Unmarshal(line, &event) != nil {
			continue
		}
		r := results[event.Test]
		switch event.Action {
		case "output":
			r.output += event.Output
			if strings.HasPrefix(event.Output, "panic: ") {
				broken = r.output + event.Output
			}
		case "pass", "fail", "skip":
			r.action = event.Action
		default:
			continue
		}
		results[event.Test] = r
	}
	return results, broken
}

// tally counts the outcomes of a file's cases.
type tally struct {
	cases, passed, failed int
	reasons               map[string]int // why cases do not apply
}

func (c *tally) add(other tally) {
	c.cases, c.passed, c.failed = c.cases+other.cases, c.passed+other.passed, c.failed+other.failed
	for reason, n := range other.reasons {
		c.reasons[reason] += n
	}
}

func writeTable(t *testing.T, table *strings.Builder, testdata string, results map[string]result) (failed []string) {
	var files strings.Builder
	total := tally{reasons: map[string]int{}}
	cases := casesOf(results)
	for _, f := range folders {
		names, err := filepath.Glob(filepath.Join(testdata, f.folder, "*.json"))
		if err != nil || len(names) == 0 {
			t.Fatalf("no files in %s: %v", f.folder, err)
		}
		folder := tally{reasons: map[string]int{}}
		for _, name := range names {
			file := path.Join(f.folder, filepath.Base(name))
			c, broken := tallyFile(t, name, file, f.prefix+filepath.Base(name), cases, results)
			failed = append(failed, broken...)
			folder.add(c)
		}
		total.add(folder)
		fmt.Fprintf(&files, "| %s | %d | %d | %d |\n",
			f.folder, folder.passed, folder.failed, folder.cases-folder.passed-folder.failed)
	}
	applicable := total.passed + total.failed
	fmt.Fprintf(table, `# MongoDB's specification tests on internal/backend/mongo/wire

The tests and runners of %s run unchanged against the
model, as a standalone and as a replica set of three.

    LONG_TESTS=all go test -tags fencepost_integration ./internal/backend/mongo/wire -run Specifications    # -update rewrites this page

%d cases; %d apply, of which %d pass and %d fail.

| folder | pass | fail | not applicable |
|---|---|---|---|
`, specificationModule+"@"+goTool(t, "list", "-m", "-f", "{{.Version}}", specificationModule),
		total.cases, applicable, total.passed, total.failed)
	fmt.Fprintf(table, "%s\nWhy cases do not apply:\n\n%s", &files, listReasons(total.reasons))
	return failed
}

func tallyFile(t *testing.T, name, file, prefix string, cases []string, results map[string]result) (c tally, failed []string) {
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var parsed struct{ Tests []json.RawMessage }
	if err := json.Unmarshal(content, &parsed); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	c = tally{cases: len(parsed.Tests), reasons: map[string]int{}}
	seen := 0
	for _, test := range cases {
		rest, ours := strings.CutPrefix(test, prefix+"/")
		r := results[test]
		if !ours || r.action == "" {
			continue
		}
		seen++
		reason := notModelled(file + "/" + rest)
		switch {
		case r.action == "pass" && reason == "":
			c.passed++
		case r.action == "skip":
			c.reasons[reasonOf(r)]++
		case r.action == "fail" && reason != "":
			c.reasons[reason]++
		case r.action == "pass":
			t.Errorf("%s passes, although %s", test, reason)
		default:
			c.failed++
			failed = append(failed, test)
		}
	}
	if missing := c.cases - seen; missing > 0 {
		reason := notModelled(file)
		if reason == "" && results[prefix].action == "skip" {
			reason = reasonOf(results[prefix])
		}
		if reason == "" {
			t.Errorf("%s: %d of %d cases did not run, for no known reason", file, missing, c.cases)
		}
		c.reasons[reason] += missing
	}
	return c, failed
}

// casesOf returns the sorted leaf tests.
func casesOf(results map[string]result) []string {
	above := map[string]bool{}
	for test := range results {
		for at, letter := range test {
			if letter == '/' {
				above[test[:at]] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(results)), func(test string) bool { return above[test] })
}

func notModelled(name string) string {
	for _, u := range unmodelled {
		if regexp.MustCompile(u.cases).MatchString(name) {
			return u.reason
		}
	}
	return ""
}

// reasonOf classifies why the runner skipped a test.
func reasonOf(r result) string {
	switch {
	case strings.Contains(r.output, "server version"):
		return "they need another server version"
	case strings.Contains(r.output, "topology kind"):
		return "they need a sharded cluster or a load balancer"
	}
	return "the driver's runner skips them"
}

func listReasons(reasons map[string]int) string {
	var out []string
	for _, reason := range slices.Sorted(maps.Keys(reasons)) {
		out = append(out, fmt.Sprintf("- %s (%d)\n", reason, reasons[reason]))
	}
	return strings.Join(out, "")
}
