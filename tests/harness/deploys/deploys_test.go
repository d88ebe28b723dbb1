//go:build fencepost_integration

// Package deploys tests servicetest.Service.DeployedFrom as a user meets it: in a git repository,
// with the test in a module of its own. The application and its tests are in testdata/shop.
package deploys

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/postgres"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
)

// mistake is a change that each version survives alone. The releases with the suffixes -1 and -2
// make it in two safe steps.
type mistake struct {
	store, release string
	outcomes       []string
	// window has the lines of the write and of the call that meets it.
	window string
}

// The causes of a harm that any change of version does, of one that needs the old API on migrated
// data, and of one that needs a request to be repeated at the other version.
const (
	anyRollout = " when: rollout at once, rollout of api first, rollout of worker first, rollout side by side"
	withOldAPI = " when: rollout of worker first, rollout side by side, rollback"
	withRepeat = " when: rollout at once, rollout side by side, rollback"
)

const lostMail = "POST mail.example/send is missing" + anyRollout + ", rollback"

var mistakes = []mistake{
	{"PostgreSQL", "field", []string{lostMail},
		`api/main.go:\d+ .* insert into jobs .* by the new version\n worker/main.go:\d+ .* select n, payload from jobs .* by the old version`},
	{"PostgreSQL", "column", []string{"POST /order is not accepted" + withOldAPI, "POST /pay is not accepted" + withOldAPI},
		`migrate/main.go:\d+ .* rename customer to buyer by the new version\n api/main.go:\d+ .* insert into orders .* by the old version, fails: 42703`},
	{"PostgreSQL", "not-null", []string{"POST /order is not accepted" + withOldAPI, "the migration fails" + anyRollout},
		`api/main.go:\d+ .* by the old version\n migrate/main.go:\d+ .* add currency text not null by the new version, fails: 23502`},
	{"PostgreSQL", "key", []string{"orders repeats its row" + withRepeat},
		`api/main.go:\d+ .* into requests .* by the old version\n api/main.go:\d+ .* into requests .*"v2:book".* by the new version`},
	{"PostgreSQL", "status", []string{"POST /pay is not accepted when: rollout side by side, rollback"},
		`insert into orders .*"placed" by the new version\n api/main.go:\d+ .* select customer, status .* by the old version`},
	{"MongoDB", "field", []string{lostMail}, `engine/main.go:\d+ .* by the new version\n orionjs.pulse.events .* by the old version of worker`},
	{"MongoDB", "key", []string{"charges repeats its document" + withRepeat},
		`engine/main.go:\d+ .* orders update .* by the old version\n engine/main.go:\d+ .* orders update .* by the new version`},
	{"MongoDB", "status", []string{"POST /pay is not accepted when: rollout side by side, rollback"},
		`"placed".* by the new version\n engine/main.go:\d+ .* orders findAndModify .* by the old version`},
}

// shop is the test binary of the fixture.
type shop struct {
	*repository
	binary string
}

func newShop(t *testing.T) shop {
	if err := postgres.Installed(); err != nil && os.Getenv("CI") != "true" {
		t.Skip(err)
	}
	r := newRepository(t)
	return shop{r, r.compile()}
}

// toApprove leaves out the step of a line.
var toApprove = regexp.MustCompile(`(?m)^ approve (.*?)(?: in: .*)?( when: .*)`)

func (s shop) change(store, from, to string) (output string, passed bool) {
	return s.test([]string{"STORE=" + store, "FROM=" + from, "TO=" + to}, s.binary, "-test.v", "-test.run=^TestChange$")
}

func (s shop) finds(t *testing.T, m mistake) {
	t.Run(m.store+"/"+m.release, func(t *testing.T) {
		output, passed := s.change(m.store, "", m.release)
		var outcomes []string
		for _, match := range toApprove.FindAllStringSubmatch(output, -1) {
			outcomes = append(outcomes, match[1]+match[2])
		}
		slices.Sort(outcomes)
		outcomes = slices.Compact(outcomes)
		if passed || !slices.Equal(outcomes, m.outcomes) {
			t.Errorf("the outcomes are %q, want %q:\n%s", outcomes, m.outcomes, output)
		}
		mustMatch(t, output, m.window)
		if m.release == "column" {
			documented.BlockWith(t, "../../../docs/rollouts.md", "side by side, rollback").ExpectIn(t, output)
		}
	})
}

func (s shop) passes(t *testing.T, store, from, to string) {
	t.Run(store+"/"+to, func(t *testing.T) {
		output, passed := s.change(store, from, to)
		if !passed || strings.Contains(output, "in part") {
			t.Error(output)
		}
		mustMatch(t, output, `deploy at once ok ok`, `deploy side by side ok ok`, `rollback ok ok`)
	})
}

// holds runs a test of the fixture.
func (s shop) holds(t *testing.T, tests ...string) {
	for _, name := range tests {
		t.Run(name, func(t *testing.T) {
			if output, passed := s.test(nil, s.binary, "-test.v", "-test.run=^Test"+name+"$"); !passed || !strings.Contains(output, "--- PASS") {
				t.Error(output)
			}
		})
	}
}

func TestFirstTwins(t *testing.T) {
	s := newShop(t)
	s.finds(t, mistakes[0])
	s.passes(t, "PostgreSQL", "not-null-1", "not-null-2")
	s.holds(t, "StepThatOnlyTheNewVersionHasIsLeftOut", "RevisionThatTheBuildCannotSeeIsRefused", "EachVersionHasItsFolderAndTheFilesOfTheOther",
		"MigrationGetsTheFaultsOfTheStart", "ProgramThatMakesNoCallHasStarted", "VersionsSideBySideTakeEachOthersWork",
		"StickyClientStaysWithItsVersion", "MigrationMayAddRecordsButNoCopies")
	if status := s.git("status", "--porcelain"); status != " D cmd/mailer/main.go\n M internal/release/side.txt\n" {
		t.Errorf("the test has changed the repository:\n%s", status)
	}
}

func TestAllTwins(t *testing.T) {
	long.Only(t)
	s := newShop(t)
	for _, m := range mistakes {
		s.finds(t, m)
		s.passes(t, m.store, "", m.release+"-1")
		s.passes(t, m.store, m.release+"-1", m.release+"-2")
	}
	s.holds(t, "ProgramThatCannotStart", "ChangeOfBehaviourIsIntended", "HarmOfAnyRestartIsNoRollout", "RenamedProgramAndApprovalOfOneDirection")
}

func TestRevisionThatCannotBeLinkedFailsWithItsRemedy(t *testing.T) {
	long.Only(t)
	r := newRepository(t)
	refuses := func(revision string, patterns ...string) {
		t.Helper()
		output, passed := r.test([]string{"FENCEPOST_DEPLOYED_FROM=" + revision, "STORE=MongoDB"}, r.launcher, "-run=^TestChange$")
		if passed {
			t.Errorf("%s passes", revision)
		}
		mustMatch(t, output, append(patterns, "--- FAIL: TestChange")...)
	}
	refuses("--v0", `has no revision "--v0". Run "git fetch --tags"`)

	r.write("internal/release/dropped.go", "package release\n\nimport _ \"dropped.example/module\"\n")
	r.commit("broken")
	must(t, os.Remove(filepath.Join(r.root, "internal/release/dropped.go")))
	refuses("broken", `broken \(\w{7}\) does not build with today's dependencies`, "blank import", "dropped.example/module")

	r.commit("v2")
	shallow := t.TempDir()
	r.git("clone", "--depth=1", "file://"+filepath.ToSlash(r.root), shallow)
	r.root = shallow
	refuses("v1", `the shallow clone in .* has no revision "v1"`, "fetch-depth: 0")
}

func TestModuleMayHaveBeenRenamed(t *testing.T) {
	long.Only(t)
	r := newRepository(t)
	rename := strings.NewReplacer(`"shop/`, `"shop/v2/`, "module shop\n", "module shop/v2\n")
	for name := range strings.FieldsSeq(r.git("ls-files", "*.go", "go.mod")) {
		if text, err := os.ReadFile(filepath.Join(r.root, name)); err == nil {
			r.write(name, rename.Replace(string(text)))
		}
	}
	r.run(filepath.Join(r.root, "simulation"), "go", "mod", "edit", "-module=shop/v2/simulation",
		"-droprequire=shop", "-dropreplace=shop", "-require=shop/v2@v2.0.0", "-replace=shop/v2=..")
	shop{r, r.compile()}.holds(t, "EachVersionHasItsFolderAndTheFilesOfTheOther")
}
