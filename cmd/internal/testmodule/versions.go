package testmodule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/shipped"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Holding the dependencies at the versions that the application ships.

// holdVersions takes back what Go has raised. That needs no build, and what it then compiles is the
// first test's work, so that an unknown floor shows now. The packages are linked by the programs.
func (m module) holdVersions(ctx context.Context, packages ...string) error {
	// An older version may require further modules, which raise others.
	tried := map[string]bool{}
	for {
		held, err := m.versionsToHold(ctx, packages)
		if err != nil {
			return err
		}
		held = slices.DeleteFunc(held, func(r replacement) bool { return tried[r.Old.Path] })
		if len(held) == 0 {
			break
		}
		for _, r := range held {
			tried[r.Old.Path] = true
		}
		if err := m.hold(ctx, held, packages); err != nil {
			return err
		}
		if err := m.holdUnlinked(ctx, packages); err != nil {
			return err
		}
	}
	if len(tried) == 0 && len(packages) == 0 {
		return nil
	}
	fmt.Fprintln(m.out, "Compiling Fencepost with your versions, which your first test reuses.")
	err := m.verify(ctx, packages)
	if ctx.Err() != nil && m.isNew {
		fmt.Fprintln(m.out, "Interrupted, so your first test compiles the rest. If that fails, run this command again.")
		return nil
	}
	return err
}

// hold raises a module again if the tests link a package that its older version lacks.
func (m module) hold(ctx context.Context, held []replacement, packages []string) error {
	err := m.replace(ctx, held)
	for err != nil && ctx.Err() == nil {
		lacking, blameErr := m.culprits(ctx, packages, linked.lacking)
		if len(lacking) == 0 {
			return errors.Join(err, blameErr)
		}
		err = m.raise(ctx, lacking)
	}
	return err
}

func (m module) versionsToHold(ctx context.Context, packages []string) (held []replacement, err error) {
	differences, err := shipped.Compare(m.folder, m.programs)
	if err != nil {
		return nil, err
	}
	var all linked
	if slices.ContainsFunc(differences, isBelowAFloor) {
		all, err = m.linked(ctx, packages...)
	}
	ships := func(module string) bool {
		return slices.ContainsFunc(differences, func(d shipped.Difference) bool { return d.Path == module })
	}
	for _, d := range differences {
		if strings.Contains(d.Shipped, " ") { // a fork or a folder, and no version
			continue
		}
		want := d.Shipped
		if f, ok := floorAbove(d, all, ships); ok {
			want = f.version
			m.notes.raised[d.Path] = f.user + " needs at least that version"
		}
		held = append(held, replacement{version{Path: d.Path}, version{d.Path, want}})
	}
	return held, err
}

// verify compiles the tests and the packages. It raises what the compiler objects to, as when a
// user's test calls a newer function.
func (m module) verify(ctx context.Context, packages []string) error {
	for {
		err := m.build(ctx, packages)
		if err == nil || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), err)
		}
		blamed, blameErr := m.culprits(ctx, packages, func(all linked, held []string) culprits {
			return all.blame(err.Error(), held)
		})
		if len(blamed) == 0 {
			return errors.Join(err, blameErr)
		}
		if err := m.atomically(ctx, func(ctx context.Context) error { return m.raise(ctx, blamed) }); err != nil {
			return err
		}
		packages = slices.Concat(packages, m.programs) // they have never been compiled with this mixture
	}
}

// holding matches a directive that we have written, and captures its two modules.
var holding = regexp.MustCompile(`(?m)^(?:replace)?[ \t]+(\S+) +=> "?([^\s"]+)"? v\S+` + mark + `\r?\n`)

// culprits lets blame choose among the modules that are held.
func (m module) culprits(ctx context.Context, packages []string, blame func(linked, []string) culprits) (culprits, error) {
	text, err := os.ReadFile(m.file("go.mod"))
	if err != nil {
		return nil, err
	}
	var held []string
	for _, match := range holding.FindAllStringSubmatch(string(text), -1) {
		isApplications := slices.ContainsFunc(m.replacements, func(r replacement) bool { return r.Old == version{Path: match[1]} })
		if match[1] == match[2] && !isApplications {
			held = append(held, match[1])
		}
	}
	all, err := m.linked(ctx, packages...)
	return blame(all, held), err
}

// raise lets Go select the versions of some modules that are held.
func (m module) raise(ctx context.Context, blamed culprits) error {
	text, err := os.ReadFile(m.file("go.mod"))
	if err != nil {
		return err
	}
	text = holding.ReplaceAllFunc(text, func(line []byte) []byte {
		module := string(holding.FindSubmatch(line)[1])
		if blamed[module] == "" {
			return line
		}
		m.notes.raised[module] = blamed[module]
		fmt.Fprintf(m.out, "Raising %s, since %s.\n", module, blamed[module])
		return nil
	})
	if err := os.WriteFile(m.file("go.mod"), text, 0o666); err != nil {
		return err
	}
	return m.tidy(ctx)
}

// notes has what the result says about the module.
type notes struct {
	raised culprits
	// untidy is the error of go mod tidy, if that needs the flag -e.
	untidy error
}

func (m module) printNotes() error {
	left, err := shipped.Compare(m.folder, m.programs)
	for _, d := range left {
		line := fmt.Sprint("built in another version than the application ships: ", d)
		if reason := m.notes.raised[d.Path]; reason != "" {
			line += ", since " + reason
		}
		fmt.Fprintln(m.out, line)
	}
	if m.notes.untidy != nil {
		fmt.Fprintln(m.out, `Some packages that no test links do not load, so use "go mod tidy -e" in the test module.`)
	}
	return err
}

// build compiles the tests and some packages, as go tool simtest will.
func (m module) build(ctx context.Context, packages []string) error {
	here, err := os.Getwd()
	if err = cmp.Or(err, os.Chdir(m.folder)); err != nil {
		return err
	}
	err = overlay.Precompile(ctx, packages, m.out)
	if err != nil {
		err = redacted{err}
	}
	return errors.Join(err, os.Chdir(here))
}

// redacted is an error in which the go command may have printed the URL of a proxy.
type redacted struct{ error }

func (r redacted) Error() string        { return redact.Text(r.error.Error()) }
func (r redacted) Is(target error) bool { return errors.Is(r.error, target) }
