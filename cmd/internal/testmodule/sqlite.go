package testmodule

// The stand-in for mattn/go-sqlite3. C code escapes the simulation, so the test module gets a copy
// of the driver's Go files in which each C.name is c_name. The folder _sqlite defines those names
// with modernc.org/sqlite/lib, which is SQLite translated to Go. Types, options, errors and formats
// thus stay those of the version that the application ships.

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/shipped"
)

const mattn = "github.com/mattn/go-sqlite3"

const standInGoMod = "module " + mattn + `

go 1.27.0

require (
	modernc.org/libc v1.83.7
	modernc.org/sqlite v1.64.0
)
`

//go:embed _sqlite/*.go
var bindings embed.FS

// sqliteOptions has the driver's files sqlite3_opt_*.go that work without their flags for the C
// compiler, each with the pragma that takes the place of those, if any. Build tags select them.
var sqliteOptions = map[string]string{
	"app_armor": "", "column_metadata": "", "dbstat": "", "fts5": "", "introspect": "", "json1": "",
	"math_functions": "", "preupdate": "", "preupdate_hook": "", "preupdate_omit": "",
	"serialize": "", "serialize_omit": "", "stat4": "", "userauth_omit": "",

	"foreign_keys":       "foreign_keys = on",
	"secure_delete":      "secure_delete = on",
	"secure_delete_fast": "secure_delete = fast",
}

// replaceSQLite leaves the real driver in place if it has to, and then says why. It also holds the
// versions, so that SQLite is compiled only once.
func (m module) replaceSQLite(ctx context.Context) error {
	err := m.atomically(ctx, m.addStandIn)
	if errors.Is(err, overlay.ErrTests) || (err != nil && ctx.Err() != nil) { // the stand-in is not the cause
		return err
	}
	if err != nil {
		fmt.Fprintf(m.out, "%s gets no stand-in, so its statements and files get no faults: %v\n", mattn, err)
		return m.holdVersions(ctx)
	}
	fmt.Fprintf(m.out, "The tests build %s with SQLite in pure Go, in place of its C code. Commit the folder %s too.\n", mattn, shipped.StandInFolder)
	return nil
}

func (m module) addStandIn(ctx context.Context) error {
	file, err := readFile(ctx, "mod", m.file("go.mod"))
	if err != nil {
		return err
	}
	if slices.ContainsFunc(file.Replace, func(r replacement) bool { return r.Old.Path == mattn }) {
		return errors.New("go.mod replaces it already")
	}
	if err := m.checkCallersInC(ctx); err != nil {
		return err
	}
	// This also finds a vendored copy.
	listed, err := m.list(ctx, "-f={{.Module.Version}} {{.Dir}}", mattn)
	if err != nil {
		return err
	}
	shippedVersion, source, _ := strings.Cut(listed, " ")
	if strings.HasPrefix(shippedVersion, "v2.") {
		return fmt.Errorf("%s is a retracted tag, and older than v1.14. Require a release of v1.14 in the application", shippedVersion)
	}
	// The version in its name makes findings and the rewriter take the folder for a dependency.
	folder := path.Join(shipped.StandInFolder, path.Base(mattn)+"@"+shippedVersion)
	if err := writeStandIn(source, m.file(folder)); err != nil {
		return err
	}
	if err := m.replace(ctx, []replacement{{version{Path: mattn}, version{Path: "./" + folder}}}); err != nil {
		return err
	}
	return m.holdVersions(ctx, mattn) // another version may call further C functions
}

// checkCallersInC returns an error if other C code calls the driver's SQLite, as the binding of an
// extension does. With the stand-in, the test would fail to link.
func (a *application) checkCallersInC(ctx context.Context) error {
	const format = `-f={{if not .Standard}}{{range .CgoFiles}}{{$.ImportPath}} {{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`
	listed, err := a.list(ctx, append([]string{"-deps", format}, a.programs...)...)
	if err != nil {
		return err
	}
	for line := range strings.Lines(listed) {
		importPath, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		source, _ := os.ReadFile(file) // the compiler reports an error
		if importPath != mattn && callOfSQLite.Match(source) {
			return fmt.Errorf("the C code of %s needs the driver's own SQLite", importPath)
		}
	}
	return nil
}

var callOfSQLite = regexp.MustCompile(`\bsqlite3_\w+\(`)

// writeStandIn takes the folder of the real driver.
func writeStandIn(source, target string) error {
	entries, err := os.ReadDir(source)
	if err != nil {
		return err
	}
	t := translation{files: map[string]string{"go.mod": standInGoMod}, constants: map[string]bool{}}
	for _, entry := range entries {
		if err := t.add(source, entry.Name()); err != nil {
			return err
		}
	}
	t.addConstants()
	own, err := fs.Sub(bindings, "_sqlite")
	if err != nil {
		return err
	}
	err = errors.Join(os.RemoveAll(target), os.CopyFS(target, own))
	for name, text := range t.files {
		err = errors.Join(err, os.WriteFile(filepath.Join(target, name), []byte(text), 0o666))
	}
	return err
}

type translation struct {
	files map[string]string
	// constants has those of SQLite that the files use.
	constants map[string]bool
}

var (
	buildConstraint = regexp.MustCompile(`(?m)^//(go:| \+)build .*\n`)
	importOfC       = regexp.MustCompile(`(?m)^(import |\t)"C"$`)
)

func (t translation) add(folder, name string) error {
	isCode := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
	if !isCode && name != "LICENSE" {
		return nil
	}
	source, err := os.ReadFile(filepath.Join(folder, name))
	if err != nil || !isCode {
		t.files[name] = string(source)
		return err
	}
	// The tag gc is always set.
	text := buildConstraint.ReplaceAllStringFunc(string(source), strings.NewReplacer("cgo", "gc").Replace)
	option, isOption := strings.CutPrefix(strings.TrimSuffix(name, ".go"), "sqlite3_opt_")
	pragma, isSupported := sqliteOptions[option]
	if isOption && !isSupported { // the compiler's error quotes the sentence
		const refusal = "%s\npackage sqlite3\n\nconst _ int = \"Fencepost's stand-in lacks the option %s\"\n"
		t.files[name] = fmt.Sprintf(refusal, strings.Join(buildConstraint.FindAllString(text, -1), ""), option)
		return nil
	}
	if pragma != "" {
		text += fmt.Sprintf("\nfunc init() { standInDefaults += \"pragma %s;\" }\n", pragma)
	}
	t.files[name], err = t.withoutC(name, text)
	return err
}

// withoutC moves no line, so a stack agrees with the real driver's source.
func (t translation) withoutC(name, text string) (string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	edited := []byte(text)
	for node := range ast.Preorder(file) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		if qualifier, ok := selector.X.(*ast.Ident); ok && qualifier.Name == "C" {
			copy(edited[selector.Pos()-file.FileStart:], "c_")
			if strings.HasPrefix(selector.Sel.Name, "SQLITE_") {
				t.constants[selector.Sel.Name] = true
			}
		}
	}
	text = importOfC.ReplaceAllString(string(edited), `${1}_ "unsafe"`)
	// A finalizer would close the files of a crashed process, at a time that no seed decides.
	return strings.ReplaceAll(text, "runtime.SetFinalizer(", "standInSkip(runtime.SetFinalizer, "), nil
}

func (t translation) addConstants() {
	text := "package sqlite3\n\nimport lib \"modernc.org/sqlite/lib\"\n\n"
	for _, name := range slices.Sorted(maps.Keys(t.constants)) {
		text += fmt.Sprintf("const c_%s = lib.%[1]s\n", name)
	}
	t.files["standin_sqlite_constants.go"] = text
}
