package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// script returns the commands of a step of the action.
func script(t *testing.T, name string) string {
	var action struct {
		Runs struct{ Steps []struct{ Name, Run string } }
	}
	text, err := os.ReadFile("../action.yml")
	if err != nil || yaml.Unmarshal(text, &action) != nil {
		t.Fatal("action.yml cannot be read:", err)
	}
	for _, step := range action.Runs.Steps {
		if step.Name == name {
			return step.Run
		}
	}
	t.Fatal("the action has no step", name)
	return ""
}

// pullRequest makes a shallow clone of a module for Go 1.19. Its last commit adds a flaky test.
const pullRequest = `
git init -q -b main origin && cd origin
git config user.name test && git config user.email test@example.com
mkdir pool && printf 'module example.com/flaky\n\ngo 1.19\n' > pool/go.mod
cp "$GITHUB_ACTION_PATH/examples/flaky/pool.go" pool
git add . && git commit -qm base
git checkout -qb change
sed 's/for range 3/for i := 0; i < 3; i++/' "$GITHUB_ACTION_PATH/examples/flaky/pool_test.go" > pool/pool_test.go
git add . && git commit -qm change
cd .. && git clone -q --depth=1 "file://$PWD/origin" clone && cd clone
`

func TestTheActionStressesAPullRequestOfAnOldModule(t *testing.T) {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", pullRequest+script(t, "Stress"))
	command.Dir = t.TempDir()
	command.Env = append(command.Environ(), "GITHUB_ACTION_PATH="+root, "RUNNER_TEMP="+t.TempDir(), "CGO_ENABLED=0",
		"PACKAGES=./...", "AGAINST=origin/main", "BUDGET=5s", "DIRECTORY=pool", "REPORT=report")
	out, _ := command.CombinedOutput()
	if command.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), "new: example.com/flaky TestWaitCountsEveryJob") {
		t.Fatalf("want a new failure, got %v:\n%s", command.ProcessState, out)
	}
	if _, err := os.Stat(filepath.Join(command.Dir, "clone/report/summary.md")); err != nil {
		t.Error(err)
	}
}

// mergedPullRequest checks out a merge commit in the folder src, as GitHub does. The base branch
// has moved on since base.sha. In place of simrun, a script prints the subject of the revision.
const mergedPullRequest = `
git init -q -b main origin && cd origin
git config user.name test && git config user.email test@example.com
git config uploadpack.allowAnySHA1InWant true
git commit -q --allow-empty -m release && git tag v1
git commit -q --allow-empty -m base && export BASE_SHA=$(git rev-parse HEAD)
git checkout -qb change && git commit -q --allow-empty -m change
git checkout -q main && git commit -q --allow-empty -m parent
git checkout -qb merge && git merge -q --no-ff -m merge change && export GITHUB_SHA=$(git rev-parse HEAD)
git checkout -q main && git commit -q --allow-empty -m later
cd .. && git clone -q --depth=1 -b merge "file://$PWD/origin" src
AGAINST=${AGAINST/base.sha/$BASE_SHA}
go() { printf '#!/bin/sh\necho "against $(git log -1 --format=%%s "$7")"' > "$RUNNER_TEMP/simrun" && chmod +x "$RUNNER_TEMP/simrun"; }
`

func TestTheActionFindsTheRightBaseInAShallowCheckoutOfAMerge(t *testing.T) {
	for against, want := range map[string]string{
		"base.sha": "parent", "origin/main": "parent", "main": "parent", "HEAD^": "parent", "HEAD~3": "release", "v1": "release",
	} {
		command := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", mergedPullRequest+script(t, "Stress"))
		command.Dir = t.TempDir()
		command.Env = append(command.Environ(), "RUNNER_TEMP="+t.TempDir(), "GITHUB_REF=refs/pull/1/merge", "GITHUB_BASE_REF=main",
			"PACKAGES=./...", "AGAINST="+against, "BUDGET=5s", "DIRECTORY=src", "REPORT=report")
		if out, err := command.CombinedOutput(); err != nil || !strings.Contains(string(out), "against "+want+"\n") {
			t.Errorf("%s: want the commit %q, got %v:\n%s", against, want, err, out)
		}
	}
}

func TestTheActionGivesTheBaseOnlyToTestsThatDeploy(t *testing.T) {
	const withTest = `
echo "$TEXT" > src/a_test.go && git -C src add .
DEPLOYED_FROM=${DEPLOYED_FROM/base.sha/$BASE_SHA}
go() { printf '#!/bin/sh\necho "from $(git log -1 --format=%%s "${FENCEPOST_DEPLOYED_FROM:-HEAD}")"' > "$RUNNER_TEMP/simrun" && chmod +x "$RUNNER_TEMP/simrun"; }
`
	for _, c := range []struct{ text, from, want string }{
		{"DeployedFrom", "base.sha", "parent"}, {"DeployedFrom", "v1", "release"}, {"DeployedFrom", "", "merge"}, {"", "base.sha", "merge"},
	} {
		command := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", mergedPullRequest+withTest+script(t, "Check"))
		command.Dir = t.TempDir()
		command.Env = append(command.Environ(), "RUNNER_TEMP="+t.TempDir(), "GITHUB_REF=refs/pull/1/merge",
			"DEPLOYED_FROM="+c.from, "TEXT="+c.text, "DIRECTORY=src", "REPORT=report")
		if out, err := command.CombinedOutput(); err != nil || !strings.Contains(string(out), "from "+c.want+"\n") {
			t.Errorf("%+v: %v:\n%s", c, err, out)
		}
	}
}

// goProject makes a module that uses the queue, with the tools in $TOOLS.
const goProject = `
module=github.com/fencepost-sim/fencepost
go mod init example.com/billing
printf 'package main\n\nimport _ "%s/engine"\n\nfunc main() {}\n' $module > main.go
go mod edit -require $module@v0.0.0 -replace "$module=$GITHUB_ACTION_PATH"
for tool in $TOOLS; do go mod edit -tool $module/cmd/$tool; done
go mod tidy
`

func TestTheGateRunsInEveryKindOfProject(t *testing.T) {
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	var gitlab struct{ Fencepost struct{ Script []string } }
	if text, err := os.ReadFile("gitlab-ci.yml"); err != nil || yaml.Unmarshal(text, &gitlab) != nil {
		t.Fatal("gitlab-ci.yml cannot be read:", err)
	}
	jobs := map[string]string{
		"GitHub": script(t, "Choose the module") + ". \"$GITHUB_OUTPUT\" && test -f \"$file\" && PINNED=$pinned\n" + script(t, "Check"),
		// The checkout stands in for the latest release.
		"GitLab": `go() { if [ "$1" = install ]; then command go -C "$GITHUB_ACTION_PATH" install "${2%@latest}"; else command go "$@"; fi; }` +
			"\n" + strings.Join(gitlab.Fencepost.Script, "\n"),
	}
	const before = "echo 'scenarios: {names: no-faults}' > fencepost.yaml\nbefore=$(cat go.* 2> /dev/null || true)\n"
	const after = "\ntest \"$before\" = \"$(cat go.* 2> /dev/null || true)\"\n"
	for name, project := range map[string]string{
		"without Go": "", "only the queue": goProject, "simtest": "TOOLS=simtest" + goProject, "simrun": "TOOLS=simrun" + goProject,
	} {
		for server, job := range jobs {
			t.Run(name+"/"+server, func(t *testing.T) {
				temporary := t.TempDir()
				steps := project + before + job + after + script(t, "Summary") + `cat "$GITHUB_STEP_SUMMARY"`
				command := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", steps)
				command.Dir = t.TempDir()
				command.Env = append(command.Environ(), "GITHUB_ACTION_PATH="+root, "RUNNER_TEMP="+temporary, "TMPDIR="+temporary,
					"GITHUB_OUTPUT="+filepath.Join(temporary, "output"), "GITHUB_STEP_SUMMARY="+filepath.Join(temporary, "summary"),
					"PACKAGES=", "FILE=fencepost.yaml", "DIRECTORY=.", "REPORT=fencepost-report")
				out, err := command.CombinedOutput()
				if err != nil || !strings.Contains(string(out), "GATE PASSED") || !strings.Contains(string(out), "1 of 1 hold") {
					t.Errorf("%v:\n%s", err, out)
				}
			})
		}
	}
}

func TestTheSummaryOfAJobWithoutAReportSaysThatItHasFailed(t *testing.T) {
	command := exec.CommandContext(t.Context(), "bash", "-e", "-c", script(t, "Summary")+"cat summary")
	command.Dir = t.TempDir()
	command.Env = append(command.Environ(), "REPORT=report", "GITHUB_STEP_SUMMARY=summary")
	if out, err := command.CombinedOutput(); err != nil || !strings.Contains(string(out), "failed") {
		t.Errorf("got %q, %v", out, err)
	}
}

func TestTheActionKeepsTheSimrunThatAModuleHasPinned(t *testing.T) {
	for module, want := range map[string]string{
		"require github.com/fencepost-sim/fencepost v1.0.0": "file=./go.mod\npinned=true\n", "module shop": "file=/action/go.mod\npinned=false\n",
	} {
		command := exec.CommandContext(t.Context(), "bash", "-e", "-c", `echo "$MODULE" > go.mod`+"\n"+script(t, "Choose the module")+"cat output")
		command.Dir = t.TempDir()
		command.Env = append(command.Environ(), "MODULE="+module, "GITHUB_ACTION_PATH=/action", "GITHUB_OUTPUT=output", "PACKAGES=", "DIRECTORY=.")
		if out, err := command.CombinedOutput(); err != nil || string(out) != want {
			t.Errorf("%s: got %q, %v", module, out, err)
		}
	}
}

func TestTheActionInstallsOnlyTheServersThatATableLacks(t *testing.T) {
	// The machine has no server, and a function stands in for its package manager.
	const bare = `
echo "$TEXT" > gate.yaml
command() { :; }; compgen() { :; }; id() { echo 0; }; env() { echo "$*"; }
`
	for text, want := range map[string]string{
		"table:\n  redis-env: REDIS_URL":                            "recommends redis-server",
		`{"table": {"redis-env": "A", "postgres-env": ["B", "C"]}}`: "recommends redis-server postgresql",
		"table:\n  # postgres-env: DATABASE_URL\n  worker: ./work":  "",
	} {
		command := exec.CommandContext(t.Context(), "bash", "-e", "-o", "pipefail", "-c", bare+script(t, "Install the servers"))
		command.Dir = t.TempDir()
		command.Env = append(command.Environ(), "TEXT="+text, "FILE=gate.yaml", "DIRECTORY=.", "FENCEPOST_REDIS_SERVER=", "FENCEPOST_POSTGRES_BIN=")
		out, err := command.CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || !strings.HasSuffix(got, want) || (want == "") != (got == "") {
			t.Errorf("%q: want %q, got %v:\n%s", text, want, err, out)
		}
	}
}
