//go:build fencepost_integration

package testmodule

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/shipped"
)

func withFiles(t *testing.T, files map[string]string) (root string) {
	t.Setenv("GOWORK", "")
	root = t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func mustGo(t *testing.T, folder string, arguments ...string) string {
	t.Helper()
	out, err := goIn(t.Context(), folder, arguments...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestModuleFollowsTheVersionsOfItsApplication(t *testing.T) {
	const uuid = "github.com/google/uuid"
	root := withFiles(t, map[string]string{
		"go.mod":          "module example.com/shop/v2\n\ngo 1.24\n\nreplace example.com/tax => ./tax\n",
		"cmd/api/main.go": "package main\n\nimport _ \"example.com/tax\"\nimport _ \"" + uuid + "\"\n\nfunc main() {}\n",
		"tax/go.mod":      "module example.com/tax\n",
		"tax/tax.go":      "//go:build taxed\n\npackage tax\n",
	})
	t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -tags=taxed")
	own := filepath.Join(root, Folder)
	for _, c := range []struct{ from, version string }{{root, "v1.5.0"}, {own, "v1.6.0"}} {
		mustGo(t, root, "mod", "edit", "-require="+uuid+"@"+c.version)
		mustGo(t, root, "mod", "tidy")
		if err := Write(t.Context(), c.from, io.Discard); err != nil {
			t.Fatal(err)
		}
		built := mustGo(t, own, "list", "-f={{.Dir}}", uuid)
		differences, err := shipped.Compare(own, []string{"example.com/shop/v2/cmd/api"})
		if !strings.HasSuffix(built, c.version) || len(differences) > 0 || err != nil {
			t.Errorf("want %s, got %s, %v, %v", c.version, built, differences, err)
		}
	}
}

const emptyMain = "package main\n\nfunc main() {}\n"

func TestModulesOfAWorkspaceAreReplaced(t *testing.T) {
	root := withFiles(t, map[string]string{
		"go.work": "go 1.24\n\nuse ./shop\nuse ./tax\n", "shop/go.mod": "module shop\n", "shop/main.go": emptyMain, "tax/go.mod": "module tax\n",
	})
	app, err := readApplication(t.Context(), filepath.Join(root, "shop"))
	isOfTax := func(r replacement) bool { return r.Old.Path == "tax" && filepath.Base(r.New.Path) == "tax" }
	if err != nil || !slices.ContainsFunc(app.replacements, isOfTax) {
		t.Error(app, err)
	}
}

func TestProgramsAreListedInTheirWorkspace(t *testing.T) {
	root := withFiles(t, map[string]string{
		"go.work":      "go 1.24\n\ntoolchain go1.24.2\n\nuse ./shop\nuse ./tax\n",
		"shop/go.mod":  "module shop\n\ngo 1.24\n\ntoolchain go1.24.1\n", // it need not require tax
		"shop/main.go": "package main\n\nimport _ \"tax\"\n\nfunc main() {}\n",
		"tax/go.mod":   "module tax\n", "tax/tax.go": "package tax\n",
	})
	app, err := readApplication(t.Context(), filepath.Join(root, "shop"))
	if err != nil {
		t.Fatal(err)
	}
	if app.toolchain != "go1.24.2" {
		t.Errorf("got the toolchain %s, want go1.24.2 of go.work", app.toolchain)
	}
	t.Setenv("GOWORK", "off") // as Write does
	if err := app.checkCallersInC(t.Context()); err != nil {
		t.Error("SQLite would get no stand-in:", err)
	}
}

func TestNothingIsLostAfterAnError(t *testing.T) {
	const broken = "module shop/simulation\n\nreplace shop => .. // as shipped\nrequire " + fencepost + "\n"
	for want, files := range map[string]map[string]string{
		"is in no Go module": {},
		"move it away first": {"go.mod": "module shop\n", "main.go": emptyMain, "simulation/main_test.go": "package simulation\n"},
		"usage: require":     {"go.mod": "module shop\n", "main.go": emptyMain, "simulation/go.mod": broken},
	} {
		root := withFiles(t, files)
		if err := Write(t.Context(), root, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
		for name, before := range files {
			if after, _ := os.ReadFile(filepath.Join(root, name)); string(after) != before {
				t.Errorf("%s is now %q", name, after)
			}
		}
	}
}

const shippedProgram = `//go:debug x509negativeserial=1
//go:debug httpmuxgo121=1
package main

import (
	_ "embed"
	"math/rand"
	"net/http"
)

//go:embed table.txt
var packed []byte

func main() {
	rand.Seed(42)
	if rand.Int() != rand.New(rand.NewSource(42)).Int() || string(packed) != "abc" {
		panic("not as shipped")
	}
	packed[0] = 'x'
	packed = nil
	http.ListenAndServe(":80", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
}
`

const testOfShipped = `package simulation

import (
	"testing"
	"time"

	"` + fencepost + `/simtest"
	"` + fencepost + `/simtest/servicetest"
)

func TestDice(t *testing.T) {
	servicetest.Check(t, simtest.Options{Quick: true}, func(*simtest.World) servicetest.Service {
		return servicetest.Service{
			Programs: map[string]simtest.Program{"api": {Package: "example.com/dice"}},
			Requests: []servicetest.Request{servicetest.Post("http://api/roll", "")},
			Recovery: 6 * time.Second,
		}
	})
}
`

func TestProgramRunsAsItShips(t *testing.T) {
	root := withFiles(t, map[string]string{"go.mod": "module example.com/dice\n\ngo 1.22\n", "main.go": shippedProgram, "table.txt": "abc"})
	own := filepath.Join(root, Folder)
	var written [2]string
	for i := range written {
		if err := Write(t.Context(), root, io.Discard); err != nil {
			t.Fatal(err)
		}
		written[i] = mustGo(t, own, "mod", "edit", "-print")
	}
	if written[0] != written[1] {
		t.Errorf("an update without news changes\n%s\ninto\n%s", written[0], written[1])
	}
	if text := mustGo(t, own, "mod", "edit", "-print"); strings.Count(text, "godebug") != 1 || !strings.Contains(text, "simsmtp =>") {
		t.Error(text)
	}
	if err := os.WriteFile(filepath.Join(own, "dice_test.go"), []byte(testOfShipped), 0o666); err != nil {
		t.Fatal(err)
	}
	if out := mustGo(t, own, "tool", "simtest", "-v"); !strings.Contains(out, "the test lacks: "+oldPatterns+"\n") {
		t.Error(out)
	}
}

func TestEditedVendorFolderIsNamedAndPrivateWorkspaceIsLeftOut(t *testing.T) {
	const uuid = "github.com/google/uuid"
	root := withFiles(t, map[string]string{
		"go.mod":  "module example.com/shop\n\ngo 1.26\n\nrequire " + uuid + " v1.6.0\n",
		"main.go": "package main\n\nimport _ \"" + uuid + "\"\n\nfunc main() {}\n",
		"go.work": "go 1.26\n\nuse .\nuse ./private\n", "private/go.mod": "module private\n",
	})
	t.Setenv("GOWORK", "off")
	mustGo(t, root, "mod", "tidy")
	mustGo(t, root, "mod", "vendor")
	for _, isEdited := range []bool{false, true} {
		var out strings.Builder
		if err := Write(t.Context(), root, &out); err != nil || strings.Contains(out.String(), shipped.Patched) != isEdited {
			t.Error(err, &out)
		}
		if text := mustGo(t, filepath.Join(root, Folder), "mod", "edit", "-print"); strings.Contains(text, "../private") {
			t.Error(text)
		}
		if err := os.WriteFile(filepath.Join(root, "vendor", uuid, "doc.go"), []byte("package uuid\n"), 0o666); err != nil {
			t.Fatal(err)
		}
	}
}

func TestVersionsOfAWorkspaceAreSelectedOverAllItsModules(t *testing.T) {
	const uuid = "github.com/google/uuid"
	root := withFiles(t, map[string]string{
		"go.work":      "go 1.24\n\nuse ./shop\nuse ./tax\n",
		"shop/go.mod":  "module example.com/shop\n\ngo 1.24\n",
		"shop/main.go": "package main\n\nimport _ \"example.com/tax\"\n\nfunc main() {}\n",
		"tax/go.mod":   "module example.com/tax\n\ngo 1.24\n\nrequire " + uuid + " v1.5.0\n",
		"tax/tax.go":   "package tax\n\nimport _ \"" + uuid + "\"\n",
	})
	mustGo(t, filepath.Join(root, "tax"), "mod", "tidy")
	var out strings.Builder
	if err := Write(t.Context(), filepath.Join(root, "shop"), &out); err != nil || strings.Contains(out.String(), "another version") {
		t.Fatal(err, &out)
	}
	if built := mustGo(t, filepath.Join(root, "shop", Folder), "list", "-f={{.Dir}}", uuid); !strings.HasSuffix(built, "v1.5.0") {
		t.Error(built)
	}
}

func TestOnlyAVersionThatBreaksTheTestsIsRaised(t *testing.T) {
	const uuid = "github.com/google/uuid"
	root := withFiles(t, map[string]string{
		"go.mod":  "module example.com/shop\n\ngo 1.26\n\nrequire " + uuid + " v1.4.0\n",
		"main.go": "package main\n\nimport _ \"" + uuid + "\"\n\nfunc main() {}\n",
	})
	mustGo(t, root, "mod", "tidy")
	if err := Write(t.Context(), root, io.Discard); err != nil {
		t.Fatal(err)
	}
	own := filepath.Join(root, Folder)
	for _, c := range []struct{ function, want string }{{"Typo", "undefined: uuid.Typo"}, {"NewV7", "not v1.4.0), since example.com/shop/simulation does not compile with your version"}} {
		test := "package simulation\n\nimport \"" + uuid + "\"\n\nvar _ = uuid." + c.function + "\n"
		if err := os.WriteFile(filepath.Join(own, "id_test.go"), []byte(test), 0o666); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		err := Write(t.Context(), root, &out)
		isHeld := strings.HasSuffix(mustGo(t, own, "list", "-f={{.Dir}}", uuid), "v1.4.0")
		if told := fmt.Sprint(&out, err); !strings.Contains(told, c.want) || isHeld != (err != nil) {
			t.Errorf("held: %t, after %s", isHeld, told)
		}
	}
}

func TestUpdateTakesATestThatUsesMongoDBBesideProgramsThatDoNot(t *testing.T) {
	const uuid = "github.com/google/uuid"
	root := withFiles(t, map[string]string{
		"go.mod":  "module example.com/shop\n\ngo 1.26\n\nrequire " + uuid + " v1.5.0\n",
		"main.go": "package main\n\nimport _ \"" + uuid + "\"\n\nfunc main() {}\n",
	})
	mustGo(t, root, "mod", "tidy")
	if err := Write(t.Context(), root, io.Discard); err != nil {
		t.Fatal(err)
	}
	own := filepath.Join(root, Folder)
	const test = "package simulation\n\nimport \"" + fencepost + "/simtest/simmongo\"\n\nvar _ = simmongo.Insert\n"
	if err := os.WriteFile(filepath.Join(own, "mongo_test.go"), []byte(test), 0o666); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := Write(t.Context(), root, &out); err != nil {
		t.Fatal(err, &out)
	}
	if built := mustGo(t, own, "list", "-f={{.Dir}}", uuid); !strings.HasSuffix(built, "v1.5.0") {
		t.Error(built)
	}
}

// The first version of example.com/cloud has a package that has since become a module of its own.
// The application gets the second version only through a dependency that Fencepost raises.
func TestImportThatARaisedDependencyMakesAmbiguousIsResolved(t *testing.T) {
	const uuid = "github.com/google/uuid"
	root := withFiles(t, map[string]string{
		"go.mod": `module example.com/shop

			go 1.26

			require example.com/auth v1.0.0
			require ` + uuid + ` v1.5.0

			replace example.com/auth => ./auth
			replace example.com/cloud v0.1.0 => ./whole
			replace example.com/cloud v0.2.0 => ./split
			replace example.com/cloud/metadata => ./metadata
			replace ` + uuid + ` v1.5.0 => ./uuid
		`,
		"main.go":                    "package main\n\nimport _ \"example.com/auth\"\nimport _ \"" + uuid + "\"\n\nfunc main() {}\n",
		"auth/go.mod":                "module example.com/auth\n\ngo 1.26\n\nrequire example.com/cloud v0.1.0\nrequire example.com/cloud/metadata v0.1.0\n",
		"auth/auth.go":               "package auth\n",
		"auth/auth_test.go":          "package auth\n\nimport _ \"example.com/cloud/metadata\"\n",
		"uuid/go.mod":                "module " + uuid + "\n\ngo 1.26\n\nrequire example.com/cloud v0.2.0\n",
		"uuid/uuid.go":               "package uuid\n",
		"whole/go.mod":               "module example.com/cloud\n",
		"whole/metadata/metadata.go": "package metadata\n",
		"split/go.mod":               "module example.com/cloud\n",
		"metadata/go.mod":            "module example.com/cloud/metadata\n",
		"metadata/metadata.go":       "package metadata\n",
	})
	mustGo(t, root, "mod", "tidy")
	if err := Write(t.Context(), root, io.Discard); err != nil {
		t.Fatal(err)
	}
	mustGo(t, filepath.Join(root, Folder), "list", "-deps", "tool")
}

// The application's go.mod names only the new module, so Go never looks into the old one. The test
// module was written before the application had that import.
func TestImportThatOnlyTheApplicationsRequirementDecidesIsResolved(t *testing.T) {
	root := withFiles(t, map[string]string{
		"go.mod": `module example.com/shop

			go 1.26

			require example.com/auth v1.0.0

			replace example.com/auth => ./auth
			replace example.com/cloud => ./whole
			replace example.com/cloud/metadata => ./metadata
		`,
		"main.go":                    "package main\n\nimport _ \"example.com/auth\"\n\nfunc main() {}\n",
		"auth/go.mod":                "module example.com/auth\n\ngo 1.16\n\nrequire example.com/cloud v0.1.0\n",
		"auth/auth.go":               "package auth\n",
		"whole/go.mod":               "module example.com/cloud\n",
		"whole/metadata/metadata.go": "package metadata\n",
		"metadata/go.mod":            "module example.com/cloud/metadata\n",
		"metadata/metadata.go":       "package metadata\n",
	})
	if err := Write(t.Context(), root, io.Discard); err != nil {
		t.Fatal(err)
	}
	mustGo(t, root, "mod", "edit", "-require=example.com/cloud/metadata@v0.1.0")
	if err := os.WriteFile(filepath.Join(root, "login.go"), []byte("package main\n\nimport _ \"example.com/cloud/metadata\"\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	if err := Write(t.Context(), root, io.Discard); err != nil {
		t.Fatal(err)
	}
	mustGo(t, filepath.Join(root, Folder), "list", "-deps", "tool")
}

// interrupter presses Ctrl-C when it is told a cue.
type interrupter struct {
	strings.Builder
	cue       string
	interrupt func()
}

func (i *interrupter) Write(text []byte) (int, error) {
	if strings.Contains(string(text), i.cue) {
		i.interrupt()
	}
	return i.Builder.Write(text)
}

func TestAnInterruptLeavesAModuleThatWorksOrTheOldOne(t *testing.T) {
	const uuid = "github.com/google/uuid"
	root := withFiles(t, map[string]string{
		"go.mod":  "module example.com/shop\n\ngo 1.21\n\nrequire " + uuid + " v1.5.0\n",
		"main.go": "package main\n\nimport _ \"" + uuid + "\"\n\nfunc main() {}\n",
	})
	own := filepath.Join(root, Folder)
	interruptAt := func(cue string) error {
		mustGo(t, root, "mod", "tidy")
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		return Write(ctx, root, &interrupter{cue: cue, interrupt: cancel})
	}
	isHeldAt := func(version string) bool {
		return strings.HasSuffix(mustGo(t, own, "list", "-f={{.Dir}}", uuid), version)
	}
	err := interruptAt("GODEBUG") // that precedes the first tidy
	if _, statErr := os.Stat(own); err == nil || statErr == nil {
		t.Fatalf("a half-made module is left, with the error %v", err)
	}
	if err := interruptAt("Compiling"); err != nil || !isHeldAt("v1.5.0") {
		t.Fatalf("the new module does not hold its versions: %v", err)
	}
	mustGo(t, root, "mod", "edit", "-require="+uuid+"@v1.4.0")
	if err := interruptAt("Compiling"); err == nil || !isHeldAt("v1.5.0") {
		t.Errorf("the old module is lost: %v", err)
	}
}
