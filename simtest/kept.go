package simtest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Kept plans are regression tests: "simrun gate" has a failing plan saved beside its test, and from
// then on Check runs it first.

const (
	// keepVariable is the environment variable that, if set, enables saving failing plans.
	keepVariable = "FENCEPOST_KEEP"
	keptFolder   = "testdata/simtest"
)

func keptFolderOf(test string) string { return filepath.Join(keptFolder, fileName(test)) }

// keptPlans lists the plan files of a test, including those in the folder that version 0.1 used.
func keptPlans(test string) (paths []string, err error) {
	folders := []string{keptFolderOf(test)}
	if old := slug(test); old != fileName(test) && len(old) <= 255 {
		folders = append(folders, filepath.Join(keptFolder, old))
	}
	for _, folder := range folders {
		files, err := os.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, file := range files {
			path := filepath.Join(folder, file.Name())
			if !file.IsDir() && file.Name()[0] != '.' && isPlanOf(path, test) {
				paths = append(paths, path)
			}
		}
	}
	return paths, nil
}

var (
	seedLine = regexp.MustCompile(`(?m)^seed \d+$`)
	testLine = regexp.MustCompile(`(?m)^# test: (\S+)`)
)

// isPlanOf skips other files, and the plans of another test that has the same folder, as TestA/b-c
// and TestA/b/c do. A broken .txt file counts, so that it is reported.
func isPlanOf(path, test string) bool {
	text, _ := textfile.Read(path, textfile.Plan)
	owner := testLine.FindStringSubmatch(text)
	if owner != nil && owner[1] != test && strings.EqualFold(keptFolderOf(owner[1]), filepath.Dir(path)) {
		return false
	}
	return filepath.Ext(path) == ".txt" || seedLine.MatchString(text)
}

// keep saves the plan of a failure if keepVariable is set, and returns a line that names the file.
func keep(t testing.TB, failure *finding.Failure) string {
	if os.Getenv(keepVariable) == "" || failure.Outcome.Journal == nil {
		return ""
	}
	path, err := writeKept(t.Name(), failure)
	if err != nil {
		return fmt.Sprintf("\nnot kept: %v\n", err)
	}
	attribute.Set(t, attribute.Kept, path)
	return fmt.Sprintf("\nkept      %s: commit it, and it is tried first from now on\n", path)
}

func writeKept(test string, failure *finding.Failure) (path string, err error) {
	outcome, plan := failure.Outcome, failure.Outcome.Plan
	name := outcome.Journal.Hash()[:8]
	if plan.Goroutines != nil { // the journal does not show its switches
		plan, name = finding.Portable(failure), fmt.Sprintf("%.4x", sha256.Sum256([]byte(name+plan.String())))
	}
	path = filepath.Join(keptFolderOf(test), name+".txt")
	comment := strings.ReplaceAll(strings.Join(strings.Fields(failure.Violation.String()), " "), "\x00", "")
	text := fmt.Sprintf("# %s\n# test: %s\n%sseed %d\n%s", comment, test, callComments(outcome), outcome.Seed, plan)
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return "", err
	}
	return path, os.WriteFile(path, []byte(text), 0o666)
}

// checkKept runs the test's kept plans. It reports whether any fails, and which are stale.
func checkKept(t testing.TB, check checkID, options Options, build func(w *World)) (stale []string, failed bool) {
	t.Helper()
	paths, err := keptPlans(t.Name())
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if err := options.readPlan(path); err != nil {
			t.Fatal(err)
		}
		report, err := runKept(options, build)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		moved := ""
		if len(report.failures) == 0 {
			if report, moved = followCalls(path, options, build, report); moved != "" && len(report.failures) == 0 {
				stale = append(stale, path+" is stale: "+moved)
			} else if moved != "" {
				moved = " (" + moved + ")"
			}
		}
		for _, failure := range perInvariant(report.failures) {
			failed = true
			story := finding.StoryOf(&failure)
			t.Errorf("%s%s fails again: %s", path, moved, describeWith(&failure, story)+check.replayLine(&failure)+check.writeReport(&failure, story))
		}
		for _, fault := range report.Ineffective {
			t.Logf("%s: this fault has no effect: %s", path, fault)
		}
		logIfObsolete(t, path, report, options.logging(t))
		logIfNeedsRace(t, path, options)
	}
	return stale, failed
}

// runKept leaves out the accepted failures, which the search counts.
func runKept(options Options, build func(w *World)) (*Report, error) {
	options.kept = true
	report, err := Explore(options, build)
	if err == nil && len(report.failures) > 0 {
		report.failures, err = report.searched.unaccepted(report.failures)
	}
	return report, err
}

// logIfNeedsRace names a kept plan that would pass even if its data race were back.
func logIfNeedsRace(t testing.TB, path string, options Options) {
	t.Helper()
	if simos.WatchesRaces() {
		return
	}
	if text, _ := textfile.Read(path, textfile.Plan); strings.HasPrefix(text, "# "+noRace+",") {
		options.announce(t, attribute.NeedsRace, path+" is the plan of a data race, which is not looked for without -race")
	}
}

// plansInUse maps a running test and a kept plan to whether a Check has used the plan.
var plansInUse sync.Map

// logIfObsolete logs a kept plan whose faults no longer fire. It waits for the end of the test,
// because the plan may belong to another of its Checks.
func logIfObsolete(t testing.TB, path string, report *Report, options Options) {
	t.Helper()
	key, used := [2]string{t.Name(), path}, report.unreached() == "" || len(report.failures) > 0
	if _, known := plansInUse.LoadOrStore(key, used); known {
		plansInUse.CompareAndSwap(key, false, used)
		return
	}
	t.Cleanup(func() {
		t.Helper()
		if used, _ := plansInUse.LoadAndDelete(key); used == false {
			note := fmt.Sprintf("%s is obsolete: its injection point is no longer reached, as after a fix that replaces the call. "+
				"The search covers the new code, so delete the plan, or edit its line: %s", path, report.unreached())
			if notify(t, attribute.Obsolete, note); !t.Failed() {
				note = string(PassedInPart) + ": " + note
				options.alsoWithoutV(note)
			}
			t.Logf("%s", note)
		}
	})
}

var (
	planLine = regexp.MustCompile(`^(fault|choose|schedule)\s|^[a-z-]+\s+(command|point|process)=`)
	// Version 0.1 did not quote process names.
	unquotedProcess = regexp.MustCompile(`^(fault \S+ process=)([^"'“‘][^=#]*[^=#\s])( (?:point|occurrence)=.*)`)
)

// readPlan sets Seed and Plan from a kept plan's file.
func (o *Options) readPlan(path string) error {
	text, err := textfile.Read(path, textfile.Plan)
	if err != nil {
		return err
	}
	// Pad with comment lines, so that errors have the file's line numbers and Plan is never empty.
	lines := slices.Repeat([]string{"#"}, strings.Count(text, "\n")+1)
	seeded := false
	for number, line := range textfile.Lines(text) {
		switch words, _ := textfile.Words(line); {
		case !seeded && len(words) == 2 && words[0] == "seed":
			seeded = true
			if o.Seed, err = strconv.ParseUint(words[1], 10, 64); err != nil {
				return fmt.Errorf("%w: %s: line %d: %q must have the form seed NUMBER", ErrInvalid, path, number, line)
			}
		case seeded || planLine.MatchString(line): // otherwise the rest of a multi-line violation
			if parts := unquotedProcess.FindStringSubmatch(line); parts != nil {
				line = parts[1] + textfile.Quote(parts[2]) + parts[3]
			}
			lines[number-1] = line
		}
	}
	if !seeded {
		return fmt.Errorf("%w: %s: no seed; add a line like: seed 1", ErrInvalid, path)
	}
	o.Plan = strings.Join(lines, "\n")
	return nil
}

// unreached returns a line of the given plan that the run did not reach, or "".
func (r *Report) unreached() string {
	if len(r.NotTriggered) > 0 {
		return r.NotTriggered[0].String()
	} else if r.Journal != nil && r.Journal.Goroutines.Missed > 0 {
		return "a switch"
	}
	return ""
}
