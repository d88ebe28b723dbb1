package runner

// The files of kept plans. A kept plan is a regression test: it is saved beside its test, and from
// then on it runs first.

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

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// keptFolder has a folder for each test, and is relative to the test's package.
const keptFolder = "testdata/simtest"

// startFolder is where go test has started the binary: the folder of its package. A test may change
// its working directory, as t.Chdir does.
var startFolder, _ = os.Getwd()

// InPackage returns the absolute form of a path that is relative to the test's package.
func InPackage(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(startFolder, path)
}

// Folder has the kept plans of one test.
type Folder struct {
	Test string
	// roots are the folders that have keptFolder. Plans are saved in the first.
	roots []string
}

// FolderOf resolves the folders of a test. Plans that are relative to the current working directory
// are read too, since a TestMain may have changed that for all tests.
func FolderOf(test string) Folder {
	folder := Folder{Test: test, roots: []string{startFolder}}
	if here, err := os.Getwd(); err == nil && here != startFolder {
		folder.roots = append(folder.roots, here)
	}
	return folder
}

var unsafeCharacters = regexp.MustCompile(`[^A-Za-z0-9_.-]+`)

func slug(name string) string { return strings.Trim(unsafeCharacters.ReplaceAllString(name, "-"), "-") }

// FileName makes a portable file name. It adds a hash if more than separators would be lost.
func FileName(name string) string {
	const maxLength = 150
	short := slug(name)
	if len(short) <= maxLength && short == strings.NewReplacer("/", "-", " ", "-").Replace(name) {
		return short
	}
	return fmt.Sprintf("%.*s-%.4x", maxLength, short, sha256.Sum256([]byte(name)))
}

func folderOfTest(test string) string { return filepath.Join(keptFolder, FileName(test)) }

// ReadBeside reads another file of the test's folder. Without that file, it returns no text and no
// error.
func (f Folder) ReadBeside(name string) (path, text string, err error) {
	path = filepath.Join(folderOfTest(f.Test), name)
	for _, root := range f.roots {
		text, err = textfile.Read(filepath.Join(root, path), textfile.Plan)
		if !errors.Is(err, fs.ErrNotExist) {
			return path, text, err
		}
	}
	return path, "", nil
}

// ApprovedFile lists the harmless outcomes of an application.
const ApprovedFile = "approved"

// WriteBeside replaces a file that ReadBeside reads.
func (f Folder) WriteBeside(name, text string) error {
	file := filepath.Join(f.roots[0], folderOfTest(f.Test), name)
	if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(text), 0o666)
}

// Plan is a kept plan.
type Plan struct {
	search.Trial
	// Path is relative to the package.
	Path string
	// text is the content of the file.
	text string
}

// IsOf reports whether the plan was kept for a violation of the invariant.
func (p *Plan) IsOf(invariant string) bool { return strings.HasPrefix(p.text, "# "+invariant+",") }

// keptFor returns the line that describes the plan's violation.
func (p *Plan) keptFor() string {
	line, _, _ := strings.Cut(p.text, "\n")
	return line
}

// IsFor reports whether the plan was kept for a violation. Many assertions may share a message.
func (p *Plan) IsFor(v finding.Violation) bool {
	message := firstLine(v.What)
	if v.Property == finding.NoFatal {
		message = v.What // only its stack tells it from another
	}
	message = strings.Join(strings.Fields(message), " ") // as Save writes it
	return finding.Mentions(p.keptFor(), v.Site) && strings.Contains(p.keptFor(), message)
}

// Read returns the plans of the test, including those in a folder whose name lacks its hash, as
// older files have it.
func (f Folder) Read() ([]Plan, error) {
	folders := []string{folderOfTest(f.Test)}
	if old := slug(f.Test); old != FileName(f.Test) && len(old) <= 255 {
		folders = append(folders, filepath.Join(keptFolder, old))
	}
	var plans []Plan
	for _, root := range f.roots {
		for _, folder := range folders {
			more, err := f.readFolder(root, folder)
			if err != nil {
				return nil, err
			}
			plans = append(plans, more...)
		}
	}
	return plans, nil
}

func (f Folder) readFolder(root, folder string) ([]Plan, error) {
	files, err := os.ReadDir(filepath.Join(root, folder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var plans []Plan
	for _, file := range files {
		if file.IsDir() || strings.HasPrefix(file.Name(), ".") {
			continue
		}
		path := filepath.Join(folder, file.Name())
		text, err := textfile.Read(filepath.Join(root, path), textfile.Plan)
		if !f.isPlan(path, text) {
			continue
		}
		if err != nil {
			return nil, err
		}
		trial, err := ParseKept(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		plans = append(plans, Plan{Trial: trial, Path: path, text: text})
	}
	return plans, nil
}

var (
	seedLine = regexp.MustCompile(`(?m)^seed \d+$`)
	testLine = regexp.MustCompile(`(?m)^# test: (\S+)`)
)

// isPlan skips other files, and the plans of another test that has the same folder, as TestA/b-c
// and TestA/b/c do. A broken .txt file counts, so that it is reported.
func (f Folder) isPlan(path, text string) bool {
	owner := testLine.FindStringSubmatch(text)
	if owner != nil && owner[1] != f.Test && strings.EqualFold(folderOfTest(owner[1]), filepath.Dir(path)) {
		return false
	}
	return filepath.Ext(path) == ".txt" || seedLine.MatchString(text)
}

var (
	planLine = regexp.MustCompile(`^(fault|choose|schedule)\s|^[a-z-]+\s+(command|point|process)=`)
	// Early releases did not quote process names.
	unquotedProcess = regexp.MustCompile(`^(fault \S+ process=)(.[^=#]*[^=#\s])( (?:point|occurrence)=.*)`)
)

// ParseKept reads the seed and the plan of a file.
func ParseKept(text string) (trial search.Trial, err error) {
	// Comments stand in for the other lines, so that errors have the file's line numbers.
	lines := slices.Repeat([]string{"#"}, strings.Count(text, "\n")+1)
	seeded := false
	for number, line := range textfile.Lines(text) {
		words, _ := textfile.Words(line) // Parse reports a line that has no words
		switch {
		case !seeded && len(words) == 2 && words[0] == "seed":
			seeded = true
			trial.Seed, err = strconv.ParseUint(words[1], 10, 64)
			if err != nil {
				return trial, fmt.Errorf("line %d: %.100q must have the form seed NUMBER", number, line)
			}
		case seeded || planLine.MatchString(line): // otherwise it is the rest of a multi-line violation
			if parts := unquotedProcess.FindStringSubmatch(line); parts != nil && !textfile.BeginsQuoted(parts[2]) {
				line = parts[1] + textfile.Quote(parts[2]) + parts[3]
			}
			lines[number-1] = line
		}
	}
	if !seeded {
		return trial, errors.New("no seed; add a line like: seed 1")
	}
	trial.Plan, err = faults.Parse(strings.Join(lines, "\n"))
	return trial, err
}

// Save writes a plan for a failure, and returns its path relative to the package.
func (f Folder) Save(failure *finding.Failure, plan faults.Plan) (string, error) {
	outcome := failure.Outcome
	name := outcome.Journal.Hash()[:8]
	if plan.Goroutines != nil { // the journal does not show its switches
		name = fmt.Sprintf("%.4x", sha256.Sum256([]byte(name+outcome.Plan.String())))
	}
	path := filepath.Join(folderOfTest(f.Test), name+".txt")
	comment := strings.ReplaceAll(strings.Join(strings.Fields(failure.Violation.String()), " "), "\x00", "")
	text := fmt.Sprintf("# %s\n# test: %s\n%sseed %d\n%s", comment, f.Test, callComments(outcome), outcome.Seed, plan)
	file := filepath.Join(f.roots[0], path)
	if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
		return "", err
	}
	return path, os.WriteFile(file, []byte(text), 0o666)
}
