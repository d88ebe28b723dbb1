package deploy

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/rhysd/actionlint"
	batchv1 "k8s.io/api/batch/v1"
	"sigs.k8s.io/yaml"
)

func TestWorkflowsPassActionlint(t *testing.T) {
	var output bytes.Buffer
	linter, err := actionlint.NewLinter(&output, &actionlint.LinterOptions{Color: actionlint.ColorOptionKindNever})
	if err != nil {
		t.Fatal(err)
	}
	// The project's root holds the local action that ci.yml uses.
	project, err := actionlint.NewProject("..")
	if err != nil {
		t.Fatal(err)
	}
	errors, err := linter.LintFiles([]string{
		"../.github/workflows/ci.yml", "../.github/workflows/release.yml", "github-search.yml", "github-tests.yml",
	}, project)
	if err != nil || len(errors) > 0 {
		t.Errorf("%v\n%s", err, output.String())
	}
}

// read decodes a YAML file, and fails on unknown fields.
func read(t *testing.T, path string, into any) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err == nil {
		err = yaml.UnmarshalStrict(text, into)
	}
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}

// simrun runs the command with the arguments from a template.
func simrun(t *testing.T, args ...string) (out string, err error) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", append([]string{"-C", "..", "run", "./cmd/simrun"}, args...)...)
	output, err := command.CombinedOutput()
	return string(output), err
}

func TestKubernetesJobHasOneShardPerIndex(t *testing.T) {
	var job batchv1.Job
	read(t, "kubernetes.yaml", &job)
	spec := job.Spec
	if job.APIVersion != "batch/v1" || job.Kind != "Job" ||
		*spec.CompletionMode != batchv1.IndexedCompletion || *spec.Completions != *spec.Parallelism {
		t.Errorf("%+v", spec)
	}
	args := spec.Template.Spec.Containers[0].Args
	if last := args[len(args)-1]; last != fmt.Sprintf("$(JOB_COMPLETION_INDEX)/%d", *spec.Completions) {
		t.Errorf("%d completions, and the shard is %s", *spec.Completions, last)
	}
	args = slices.Clone(args)
	args[slices.Index(args, "--runs")+1] = "8"
	args[len(args)-1] = strings.ReplaceAll(args[len(args)-1], "$(JOB_COMPLETION_INDEX)", "7")
	if out, err := simrun(t, args...); err != nil || !strings.Contains(out, `"Shard":{"Number":7,"Of":8}`) {
		t.Errorf("simrun %q: %v\n%s", args, err, out)
	}
}

func TestGitLabJobRunsGateAndPublishesReport(t *testing.T) {
	var file struct {
		Fencepost struct {
			Image     string   `json:"image"`
			Script    []string `json:"script"`
			Artifacts struct {
				When    string            `json:"when"`
				Paths   []string          `json:"paths"`
				Reports map[string]string `json:"reports"`
			} `json:"artifacts"`
		} `json:"fencepost"`
	}
	read(t, "gitlab-ci.yml", &file)
	_, line, found := strings.Cut(file.Fencepost.Script[1], "/simrun ")
	if !found || file.Fencepost.Artifacts.Reports["junit"] != file.Fencepost.Artifacts.Paths[0]+"/junit.xml" {
		t.Errorf("%+v", file)
	}
	// The missing gate file must be the only error.
	args := strings.Fields(line)
	args[len(args)-1] = t.TempDir()
	if out, err := simrun(t, args...); err == nil || !strings.Contains(out, "there is no fencepost.yaml") {
		t.Errorf("simrun %q: %v\n%s", args, err, out)
	}
}

func TestKubernetesTestJobHasOneShardPerIndex(t *testing.T) {
	var job batchv1.Job
	read(t, "kubernetes-tests.yaml", &job)
	env := job.Spec.Template.Spec.Containers[0].Env
	want := fmt.Sprintf("$(%s)/%d", env[0].Name, *job.Spec.Completions)
	if env[1].Name != "FENCEPOST_SHARD" || env[1].Value != want {
		t.Errorf("%+v, want the shard %s", env[1], want)
	}
}

func TestTheWorkflowsOfTheManualPassActionlint(t *testing.T) {
	for _, page := range []string{"../docs/guide/ci.md", "../docs/engine/tutorial.md"} {
		text, err := os.ReadFile(page)
		_, workflow, ok := strings.Cut(string(text), "```yaml\n# .github/workflows/")
		if err != nil || !ok {
			t.Fatalf("%s has no workflow: %v", page, err)
		}
		workflow, _, _ = strings.Cut("# "+workflow, "```")
		var output bytes.Buffer
		linter, err := actionlint.NewLinter(&output, &actionlint.LinterOptions{Color: actionlint.ColorOptionKindNever})
		if err != nil {
			t.Fatal(err)
		}
		if errors, err := linter.Lint(page, []byte(workflow), nil); err != nil || len(errors) > 0 {
			t.Errorf("%v\n%s", err, &output)
		}
	}
}
