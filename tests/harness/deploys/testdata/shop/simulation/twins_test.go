// The tests of package deploys run these in a git repository, whose tag v1 has the old version.
package simulation

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
)

func TestMain(m *testing.M) { simtest.Main(m) }

type opener = func(*simtest.World) servicetest.Service

// only leaves out the columns that a test does not look at.
func only(kinds ...faults.Kind) (options simtest.Options) {
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if !slices.Contains(kinds, entry.Kind) {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	return options
}

func posting(paths ...string) func(context.Context, *http.Client) error {
	return func(_ context.Context, client *http.Client) error {
		for _, path := range paths {
			response, err := client.Post("http://api"+path, "", nil)
			if err != nil {
				return err
			}
			response.Body.Close()
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("the answer is %s", response.Status)
			}
		}
		return nil
	}
}

func service(api, worker simtest.Program) servicetest.Service {
	return servicetest.Service{
		Programs: map[string]simtest.Program{"api": api, "worker": worker},
		Flow:     posting("/order", "/pay"), Hosts: []string{"mail.example"}, Recovery: 10 * time.Second,
		DeployedFrom: "v1",
	}
}

func onPostgres(t *testing.T, from, to string, more ...string) opener {
	server := simpostgres.Start(t, simpostgres.Options{})
	return func(w *simtest.World) servicetest.Service {
		env := append([]string{"DATABASE_URL=" + server.In(w).URL(), "OLD=" + from, "NEW=" + to}, more...)
		s := service(simtest.Program{Package: "github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/cmd/api", Env: env},
			simtest.Program{Package: "github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/cmd/worker", Env: env})
		s.Migrate = simtest.Program{Package: "github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/internal/cmd/migrate", Env: env}
		return s
	}
}

func onMongoDB(_ *testing.T, from, to string, more ...string) opener {
	return func(*simtest.World) servicetest.Service {
		program := func(role string) simtest.Program {
			env := append([]string{"MONGODB_URI=" + simmongo.ProgramURI, "OLD=" + from, "NEW=" + to}, more...)
			return simtest.Program{Package: "github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/cmd/engine", Args: []string{role}, Env: env}
		}
		s := service(program("api"), program("worker"))
		s.Ignore = []string{"orionjs.pulse.history", "orionjs.pulse.deliveries.finalAttempt"} // they record retries
		return s
	}
}

func changed(open opener, change func(*servicetest.Service)) opener {
	return func(w *simtest.World) servicetest.Service {
		s := open(w)
		change(&s)
		return s
	}
}

// wantOutcomes takes all those of the deploys, and returns the result's text.
func wantOutcomes(t *testing.T, options simtest.Options, open opener, want ...string) (*simtest.Report, string) {
	t.Helper()
	report, err := servicetest.Explore(options, open)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, ending := range report.CrashTable.Endings {
		if strings.HasPrefix(ending.Cause, "roll") && !ending.Approved {
			got = append(got, ending.Line)
		}
	}
	text := report.CrashTable.String() + report.Warning
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("the outcomes are %q, want %q\n%s", got, want, text)
	}
	return report, strings.Join(strings.Fields(text), " ")
}

func inEachRollout(harm string, programs ...string) []string {
	lines := []string{harm + " when: rollout at once", harm + " when: rollout side by side"}
	for _, program := range programs {
		lines = append(lines, harm+" when: rollout of "+program+" first")
	}
	return lines
}

func mustContain(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// TestChange takes its store and its two releases from the environment.
func TestChange(t *testing.T) {
	open := onPostgres
	if os.Getenv("STORE") == "MongoDB" {
		open = onMongoDB
	}
	servicetest.Check(t, only(faults.Deploy), open(t, os.Getenv("FROM"), os.Getenv("TO")))
}

func mustPass(t *testing.T, report *simtest.Report) {
	t.Helper()
	for _, row := range []string{"deploy at once", "deploy side by side", "rollback"} {
		if report.CrashTable.Cell(row, "no fault").Runs == 0 || report.CrashTable.Cell(row, "SIGTERM").Runs == 0 {
			t.Errorf("the row %q lacks its runs", row)
		}
	}
	if report.Status != simtest.Passed {
		t.Error(report.Status, report.Reasons, report.CrashTable)
	}
}

// The new version sends two mails with another text, and fills a new table.
func TestChangeOfBehaviourIsIntended(t *testing.T) {
	report, text := wantOutcomes(t, only(faults.Deploy), onPostgres(t, "", "behaviour"))
	mustPass(t, report)
	mustContain(t, text, "the versions write differently: POST mail.example/send, migrations, receipts, schema")
}

// These programs die of SIGTERM, and then mail twice. They do so without a change of version too.
func TestHarmOfAnyRestartIsNoRollout(t *testing.T) {
	options := only(faults.Deploy, faults.Terminate, faults.Crash)
	open := changed(onPostgres(t, "", "", "ABRUPT=1"), func(s *servicetest.Service) { s.SetupOnce = true })
	report, text := wantOutcomes(t, options, open)
	mustContain(t, text, "POST mail.example/send is repeated when: shutdown", "The runs begin as after a restart")
	if report.CrashTable.Cell("deploy at once", "crash").Runs == 0 {
		t.Error("no deploy has killed a process")
	}
}

// The old worker was called mailer. The line for a shutdown covers neither of the deploys.
func TestRenamedProgramAndApprovalOfOneDirection(t *testing.T) {
	const lost = "POST mail.example/send is missing"
	open := changed(onPostgres(t, "", "field"), func(s *servicetest.Service) {
		worker := s.Programs["worker"]
		s.OldPrograms = map[string]simtest.Program{
			"worker": {},
			"mailer": {Package: "github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/cmd/mailer", Env: worker.Env},
		}
		s.Approved = []string{lost + " when: shutdown, rollback"}
	})
	_, text := wantOutcomes(t, only(faults.Deploy), open, inEachRollout(lost, "api", "mailer", "worker")...)
	mustContain(t, text, "api, mailer, worker", "approved: "+lost+" when: rollback")
}

func TestProgramThatCannotStart(t *testing.T) {
	open := changed(onMongoDB(t, "", "format"), func(s *servicetest.Service) {
		s.Flow = nil
		s.Requests = []servicetest.Request{servicetest.Post("http://api/order", "")}
	})
	_, text := wantOutcomes(t, only(), open, inEachRollout("worker cannot start", "api", "worker")...)
	mustContain(t, text, "the data is of an older version")
}

func TestStepThatOnlyTheNewVersionHasIsLeftOut(t *testing.T) {
	withFlow := func(paths ...string) opener {
		return changed(onPostgres(t, "", "behaviour"), func(s *servicetest.Service) { s.Flow = posting(paths...) })
	}
	report, text := wantOutcomes(t, only(faults.Deploy), withFlow("/order", "/receipt"))
	mustContain(t, text, "not checked in deploys: the flow after 1 of its 2 steps")
	if report.Status != simtest.Passed || report.CrashTable.Cell("rollback", "no fault").Runs == 0 {
		t.Error(report.Status, report.Reasons, report.CrashTable)
	}
	report, _ = wantOutcomes(t, only(), withFlow("/receipt", "/order"))
	mustContain(t, report.Warning, "not checked: the deploy from v1", "fails the flow from its start: the answer is 404")
}

func TestRevisionThatTheBuildCannotSeeIsRefused(t *testing.T) {
	_, err := servicetest.Explore(only(), changed(onMongoDB(t, "", ""), func(s *servicetest.Service) { s.DeployedFrom = fmt.Sprint("v", 2) }))
	mustContain(t, fmt.Sprint(err), `"v2" is not part of this test binary`, "string literal")
}

func TestEachVersionHasItsFolderAndTheFilesOfTheOther(t *testing.T) {
	report, text := wantOutcomes(t, only(), func(*simtest.World) servicetest.Service {
		notes := simtest.Program{Package: "github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/cmd/notes", Dir: ".."}
		return servicetest.Service{
			Programs: map[string]simtest.Program{"api": notes}, Flow: posting("/write", "/remove"), Recovery: 5 * time.Second, DeployedFrom: "v1",
		}
	})
	mustContain(t, text, "not deployed side by side")
	if report.CrashTable.Cell("rollback", "no fault").Runs == 0 || strings.Contains(report.Warning, "not checked") {
		t.Error(report.Warning, report.CrashTable)
	}
}

// The migration is one transaction, so no fault at the start may change the outcome.
func TestMigrationGetsTheFaultsOfTheStart(t *testing.T) {
	report, text := wantOutcomes(t, only(faults.Crash, faults.LoseCall), changed(onPostgres(t, "", ""), func(s *servicetest.Service) {
		s.DeployedFrom = ""
		s.Flow = posting("/order")
		s.Replicas = map[string]int{"api": 2}
	}))
	for _, column := range []string{"crash", "no restart", "lost request"} {
		if cell := report.CrashTable.Cell("at start-up", column); cell.Runs == 0 || cell.Outcome != "" {
			t.Errorf("%+v", cell)
		}
	}
	if strings.Contains(text, "deploy") {
		t.Error("a test without the option has deploys:", text)
	}
}

func TestProgramThatMakesNoCallHasStarted(t *testing.T) {
	report, _ := wantOutcomes(t, only(), changed(onPostgres(t, "", ""), func(s *servicetest.Service) {
		delete(s.Programs, "worker")
		s.Flow = posting("/order")
	}))
	if cell := report.CrashTable.Cell("deploy at once", "no fault"); cell.Runs == 0 || report.Warning != "" {
		t.Error(report.Warning, report.CrashTable)
	}
}

// A team that never replaces its worker first approves that way of deploying, and no other.
func TestVersionsSideBySideTakeEachOthersWork(t *testing.T) {
	const lost = "POST mail.example/send is missing when: "
	wantOutcomes(t, only(), changed(onPostgres(t, "field-1", "field"), func(s *servicetest.Service) {
		s.Approved = []string{lost + "rollout of worker first"}
		s.Sticky = true
	}), lost+"rollout side by side")
}

// The old version cannot pay an order of the new one. A sticky client tries that only in a
// rollback.
func TestStickyClientStaysWithItsVersion(t *testing.T) {
	const refused = "POST /pay is not accepted when: "
	balanced := changed(onPostgres(t, "", "status"), func(s *servicetest.Service) { s.Approved = []string{refused + "rollback"} })
	wantOutcomes(t, only(), balanced, refused+"rollout side by side")
	wantOutcomes(t, only(), changed(balanced, func(s *servicetest.Service) { s.Sticky = true }))
}

func TestMigrationMayAddRecordsButNoCopies(t *testing.T) {
	report, text := wantOutcomes(t, only(faults.Deploy), onPostgres(t, "", "backfill"))
	mustPass(t, report)
	mustContain(t, text, "no finding, but the migration of existing data adds records to: requests")
	report, err := servicetest.Explore(only(), onPostgres(t, "", "backfill-copies"))
	if err != nil || report.Status != simtest.Failed {
		t.Fatal(report, err)
	}
	mustContain(t, report.CrashTable.String(), "NOT APPROVED: orders repeats its row")
}
