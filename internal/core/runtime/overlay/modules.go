package overlay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// patchModules adds what the overlay changes outside the standard library.
func (b *build) patchModules(tested string, progress io.Writer) error {
	if !b.workspace() && (b.GOMOD == "" || b.GOMOD == os.DevNull) {
		return nil // go test will say that there is no module
	}
	err := b.patchLibraries(progress)
	if err == nil && b.fallback == "" {
		err = errors.Join(b.patchAntithesis(), b.linkPrograms(tested))
	}
	if err != nil || len(b.replaced) == 0 {
		return err
	}
	return b.replace(b.replaced)
}

// patchLibraries adds the libraries that the module uses to the overlay.
func (b *build) patchLibraries(progress io.Writer) error {
	roots := b.libraryRoots()
	for _, l := range libraries {
		root := roots[l.module]
		if root == "" || b.fallback != "" && !l.dialer {
			continue
		}
		text, err := patch("", b.source(root, l.file), l.edits)
		if errors.Is(err, fs.ErrNotExist) {
			continue // this version lacks the feature
		} else if err != nil {
			fmt.Fprintf(progress, "fencepost: %s is not fully simulated: %v\n", l.module, err)
			continue
		}
		if root, err = b.editable(l.module, root); err != nil {
			return err
		}
		b.files[filepath.Join(root, l.file)] = text
	}
	return nil
}

// editable returns the folder under which the overlay can change a module.
func (b *build) editable(module, root string) (_ string, err error) {
	if b.downloaded(root) {
		root, err = b.cache.link(root)
		b.replaced = append(b.replaced, "-replace="+module+"="+root)
	}
	return root, err
}

// list runs go list with the user's flags that select packages.
func (b *build) list(arguments ...string) ([]byte, error) {
	command := []string{"list", "-e"}
	if mode, given := b.flag("mod"); given { // -mod=mod would add to go.mod
		command = append(command, "-mod="+strings.Replace(mode, "mod", "readonly", 1))
	}
	for _, name := range []string{"tags", "modfile", "overlay"} {
		if value, given := b.flag(name); given {
			command = append(command, "-"+name+"="+value)
		}
	}
	return goOutput(append(command, arguments...)...)
}

func (b *build) workspace() bool { return b.GOWORK != "" && b.GOWORK != "off" }

// libraryRoots returns the folders of the libraries, by module. It asks for packages, because that
// downloads a missing module and also finds a vendored one.
func (b *build) libraryRoots() map[string]string {
	roots := map[string]string{}
	for _, l := range libraries {
		if _, asked := roots[l.module]; asked {
			continue
		}
		// One at a time: go list fails for a module that only a dependency requires, which no test
		// can then import. Any other failure is for go test to report.
		roots[l.module] = b.libraryRoot(l.module)
	}
	return roots
}

// libraryRoot asks for each patched package, since a vendor folder may have only some of them.
func (b *build) libraryRoot(module string) string {
	arguments := []string{"-find", "-f={{if .Dir}}{{.ImportPath}} {{.Dir}}{{end}}"}
	for _, l := range libraries {
		if l.module == module {
			arguments = append(arguments, path.Join(module, path.Dir(l.file)))
		}
	}
	out, _ := b.list(arguments...)
	first, _, _ := strings.Cut(string(out), "\n")
	name, folder, _ := strings.Cut(strings.TrimSpace(first), " ")
	return strings.TrimSuffix(folder, filepath.FromSlash(strings.TrimPrefix(name, module)))
}

// replace makes the go command read an edited copy of go.mod or go.work.
func (b *build) replace(edits []string) error {
	own, _ := b.flag("modfile")
	kind, original, sums := "mod", cmp.Or(own, b.GOMOD), "go.sum"
	if b.workspace() {
		kind, original, sums = "work", b.GOWORK, "go.work.sum"
		absolute, err := absolutePaths(original)
		if err != nil {
			return err
		}
		edits = append(absolute, edits...)
	}
	edited, err := goOutput(slices.Concat([]string{kind, "edit", "-print"}, edits, []string{b.source(original)})...)
	if err != nil {
		return err
	}
	checksums, err := os.ReadFile(b.source(strings.TrimSuffix(original, ".mod") + ".sum"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	folder, err := b.cache.folder(map[string]string{"go." + kind: string(edited), sums: string(checksums)})
	if file := filepath.Join(folder, "go."+kind); b.workspace() {
		b.env = append(b.env, "GOWORK="+file)
	} else {
		b.flags = append(b.flags, "-modfile="+file)
	}
	return err
}

// absolutePaths returns the edits that keep a go.work valid in another folder.
func absolutePaths(file string) (edits []string, err error) {
	text, err := goOutput("work", "edit", "-json", file)
	if err != nil {
		return nil, err
	}
	var work struct {
		Use     []struct{ DiskPath string }
		Replace []struct {
			Old, New struct{ Path, Version string }
		}
	}
	if err := json.Unmarshal(text, &work); err != nil {
		return nil, err
	}
	folder := filepath.Dir(file)
	for _, use := range work.Use {
		if !filepath.IsAbs(use.DiskPath) {
			edits = append(edits, "-dropuse="+use.DiskPath, "-use="+filepath.Join(folder, use.DiskPath))
		}
	}
	for _, replace := range work.Replace {
		if replace.New.Version == "" && !filepath.IsAbs(replace.New.Path) {
			old := strings.TrimSuffix(replace.Old.Path+"@"+replace.Old.Version, "@")
			edits = append(edits, "-replace="+old+"="+filepath.Join(folder, replace.New.Path))
		}
	}
	return edits, nil
}
