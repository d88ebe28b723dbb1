package revision

// The inputs of each package's tests on one side, as the go command names them.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// listedPackage is a package as go list describes it.
type listedPackage struct {
	ImportPath, Dir, ForTest, DefaultGODEBUG string
	Standard, DepOnly                        bool
	Module                                   *listedModule
	Deps                                     []string
	Error                                    *listedError
	DepsErrors                               []listedError

	GoFiles, EmbedFiles, SysoFiles                             []string
	TestGoFiles, XTestGoFiles, TestEmbedFiles, XTestEmbedFiles []string
	CgoFiles, SFiles, SwigFiles, SwigCXXFiles                  []string
}

type listedError struct{ Err string }

// buildError is empty if the go command has met no error in the package or its dependencies.
func (p *listedPackage) buildError() string {
	switch {
	case p.Error != nil:
		return p.Error.Err
	case len(p.DepsErrors) > 0:
		return p.DepsErrors[0].Err
	}
	return ""
}

type listedModule struct {
	Version, Dir, GoVersion, GoMod string
	Replace                        *listedModule
}

// isImmutable reports whether the package is of the toolchain or of the module cache, so that its
// folder identifies its content.
func (p *listedPackage) isImmutable() bool {
	if p.Module == nil {
		return p.Standard
	}
	source := p.Module
	if source.Replace != nil {
		source = source.Replace
	}
	return source.Version != "" && source.Dir != "" // a vendored module has no folder
}

// mayInclude reports whether the package has C or assembly. Those may include any file, and the go
// command does not say which.
func (p *listedPackage) mayInclude() bool {
	return len(p.CgoFiles)+len(p.SFiles)+len(p.SwigFiles)+len(p.SwigCXXFiles) > 0
}

func listPackages(ctx context.Context, patterns, flags []string) ([]*listedPackage, error) {
	var fields []string
	for field := range reflect.TypeFor[listedPackage]().Fields() {
		fields = append(fields, field.Name)
	}
	arguments := slices.Concat([]string{"list", "-e", "-json=" + strings.Join(fields, ",")}, flags, patterns)
	command := exec.CommandContext(ctx, "go", arguments...)
	var problems bytes.Buffer
	command.Stderr = &problems
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w: %s", err, strings.TrimSpace(problems.String()))
	}
	var packages []*listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		p := &listedPackage{}
		if err := decoder.Decode(p); err != nil {
			return nil, fmt.Errorf("go list: %w", err)
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// inputs is all that the result of a package's tests is known to depend on.
type inputs struct {
	hasTests bool
	// files has a digest of each file. A file of the side is named from its root, and any other by
	// its absolute path.
	files map[string]digest
	// settings has the folders of immutable packages, the language versions and go.mod.
	settings map[string]bool
	// incomplete says that there may be further inputs.
	incomplete bool
}

type digest struct {
	sum        [sha256.Size]byte
	executable bool
}

// side collects the inputs of the working tree or of the copy.
type side struct {
	root string
	// packages has the inputs of each package that matches the patterns, and order their names.
	packages map[string]*inputs
	order    []string
	// read caches the files, by their absolute paths.
	read map[string]readFile
}

type readFile struct {
	name string
	digest
	err error
}

func newSide(root string) *side {
	return &side{root: root, packages: map[string]*inputs{}, read: map[string]readFile{}}
}

// add lists the packages in the current folder, and adds the inputs of one build.
func (s *side) add(ctx context.Context, patterns, buildFlags []string) error {
	listed, err := listPackages(ctx, patterns, append([]string{"-deps", "-test"}, buildFlags...))
	if err != nil {
		return err
	}
	byName := map[string]*listedPackage{}
	for _, p := range listed {
		byName[p.ImportPath] = p
	}
	for _, p := range listed {
		tested, isBinary := strings.CutSuffix(p.ImportPath, ".test")
		if p.DepOnly || p.ForTest != "" || (isBinary && byName[tested] != nil) {
			continue
		}
		if s.packages[p.ImportPath] == nil {
			s.packages[p.ImportPath] = &inputs{files: map[string]digest{}, settings: map[string]bool{}}
			s.order = append(s.order, p.ImportPath)
		}
		s.addTests(s.packages[p.ImportPath], p, byName)
	}
	return nil
}

func (s *side) addTests(in *inputs, p *listedPackage, byName map[string]*listedPackage) {
	s.addPackage(in, p)
	if p.Module != nil { // a test may check its module's requirements
		in.settings[directivesOf(p.Module.GoMod)] = true
	}
	dependencies := p.Deps
	if binary := byName[p.ImportPath+".test"]; binary != nil {
		dependencies = binary.Deps
		in.settings["GODEBUG="+binary.DefaultGODEBUG] = true
		in.incomplete = in.incomplete || binary.buildError() != ""
	}
	for _, name := range dependencies {
		s.addPackage(in, byName[name])
	}
	// A package that cannot be loaded may have tests, and their build reports its error.
	in.hasTests = in.hasTests || len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 || p.Error != nil
	s.addFiles(in, p.Dir, slices.Concat(p.TestGoFiles, p.XTestGoFiles, p.TestEmbedFiles, p.XTestEmbedFiles))
	if testdata := filepath.Join(p.Dir, "testdata"); p.Dir != "" && in.hasTests {
		s.addFiles(in, testdata, filesUnder(testdata, ".", nil))
	}
}

var lineComment = regexp.MustCompile(`//.*`)

// directivesOf returns the text of a go.mod without its comments.
func directivesOf(path string) string {
	text, _ := os.ReadFile(path) // the go command has just read it, unless the module is vendored
	return strings.Join(strings.Fields(lineComment.ReplaceAllString(string(text), "")), " ")
}

// addPackage adds what a package is compiled from. p is nil if the go command has not listed it.
func (s *side) addPackage(in *inputs, p *listedPackage) {
	switch {
	case p == nil, p.buildError() != "":
		in.incomplete = true
	case p.isImmutable():
		in.settings[p.Dir] = true
	default:
		in.incomplete = in.incomplete || p.mayInclude()
		s.addFiles(in, p.Dir, slices.Concat(p.GoFiles, p.CgoFiles, p.EmbedFiles, p.SysoFiles))
		if p.Module != nil {
			in.settings[p.ImportPath+" go"+p.Module.GoVersion] = true
		}
	}
}

func (s *side) addFiles(in *inputs, folder string, names []string) {
	for _, name := range names {
		path := filepath.Join(folder, name)
		file, ok := s.read[path]
		if !ok {
			file = s.readFile(path)
			s.read[path] = file
		}
		in.files[file.name] = file.digest
		in.incomplete = in.incomplete || file.err != nil
	}
}

func (s *side) readFile(path string) readFile {
	file := readFile{name: filepath.Join(realPath(filepath.Dir(path)), filepath.Base(path))}
	if relative, ok := within(s.root, file.name); ok {
		file.name = relative
	}
	file.digest, file.err = digestOf(path)
	return file
}

func digestOf(path string) (digest, error) {
	info, err := os.Stat(path)
	if err != nil {
		return digest{}, err
	}
	if !info.Mode().IsRegular() {
		return digest{}, fmt.Errorf("%s is no regular file", path) // to open a pipe would block
	}
	file, err := os.Open(path)
	if err != nil {
		return digest{}, err
	}
	defer file.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, file)
	return digest{sum: [sha256.Size]byte(hash.Sum(nil)), executable: info.Mode()&0o100 != 0}, err
}

func sameContent(path, other string) bool {
	one, err := digestOf(path)
	two, otherErr := digestOf(other)
	return err == nil && otherErr == nil && one.sum == two.sum
}

// filesUnder returns the files at or below a path, relative to the root. It follows symbolic links,
// as a test would. visited has the real paths of the folders above, which ends a cycle.
func filesUnder(root, name string, visited []string) []string {
	path := filepath.Join(root, name)
	real := realPath(path)
	if !exists(path) || slices.Contains(visited, real) {
		return nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return []string{name} // a file, or a folder whose error its digest reports
	}
	var files []string
	for _, entry := range entries {
		if entry.Name() != ".git" { // that of a submodule
			files = append(files, filesUnder(root, filepath.Join(name, entry.Name()), append(visited, real))...)
		}
	}
	return files
}
