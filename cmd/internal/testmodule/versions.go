package testmodule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/shipped"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// Holding the dependencies at the versions that the application ships.

// holdVersions takes back what Go has raised, and names what must stay raised. The packages must
// compile with the versions that it holds, and so must the tests.
func (m module) holdVersions(ctx context.Context, packages ...string) error {
	left, err := shipped.Compare(m.folder, m.programs)
	raised := slices.DeleteFunc(slices.Clone(left), func(d shipped.Difference) bool { return d.Shipped == shipped.Patched })
	if len(raised) > 0 {
		fmt.Fprintf(m.out, "Go would raise %d of your dependencies. Compiling Fencepost with your versions, which your first test reuses.\n", len(raised))
		if m.hold(ctx, raised, packages) != nil {
			if err := m.build(ctx, packages); err != nil { // then no version is to blame
				return err
			}
			m.bisect(ctx, raised, slices.Concat(packages, m.programs))
		}
		left, err = shipped.Compare(m.folder, m.programs)
	}
	for _, d := range left {
		fmt.Fprintln(m.out, "built in another version than the application ships:", d)
	}
	return errors.Join(err, ctx.Err())
}

// hold changes nothing if the packages then fail to compile.
func (m module) hold(ctx context.Context, raised []shipped.Difference, packages []string) error {
	var held []replacement
	for _, d := range raised {
		held = append(held, replacement{version{Path: d.Path}, version{d.Path, d.Shipped}})
	}
	return m.atomically(ctx, func(ctx context.Context) error {
		if err := m.replace(ctx, held); err != nil {
			return err
		}
		return m.build(ctx, packages)
	})
}

// bisect takes dependencies that cannot all be held, since one should not cost the others. The
// packages must include the programs, which have never been compiled with such a mixture.
func (m module) bisect(ctx context.Context, raised []shipped.Difference, packages []string) {
	half := len(raised) / 2
	if half == 0 {
		return
	}
	for _, part := range [][]shipped.Difference{raised[:half], raised[half:]} {
		if m.hold(ctx, part, packages) != nil {
			m.bisect(ctx, part, packages)
		}
	}
}

// build compiles the tests and some packages, as go tool simtest will.
func (m module) build(ctx context.Context, packages []string) error {
	here, err := os.Getwd()
	if err = cmp.Or(err, os.Chdir(m.folder)); err != nil {
		return err
	}
	err = overlay.Precompile(ctx, packages, !m.usesMongoDB, m.out)
	if err != nil {
		err = redacted{err}
	}
	return errors.Join(err, os.Chdir(here))
}

// redacted is an error in which the go command may have printed the URL of a proxy.
type redacted struct{ error }

func (r redacted) Error() string        { return redact.Text(r.error.Error()) }
func (r redacted) Is(target error) bool { return errors.Is(r.error, target) }

// provider matches each module in the go command's message about an ambiguous import.
var provider = regexp.MustCompile(`(?m)^\t(\S+) v\S+ \(`)

// tidy overcomes the errors of packages that only the tests of dependencies import. A raised
// dependency may no longer require the version of a third that has kept an import unambiguous.
func (m module) tidy(ctx context.Context) error {
	_, err := goIn(ctx, m.folder, "mod", "tidy")
	if err == nil {
		return nil
	}
	for _, match := range provider.FindAllStringSubmatch(err.Error(), -1) {
		if own, err := goIn(ctx, m.root, "list", "-mod=readonly", "-m", "-f={{.Path}}@{{.Version}}", match[1]); err == nil {
			_, _ = goIn(ctx, m.folder, "mod", "edit", "-require="+own) // the listing below decides
		}
	}
	_, tidyErr := goIn(ctx, m.folder, "mod", "tidy", "-e")
	_, testsErr := goIn(ctx, m.folder, "list", "-deps", "-test", "./...")
	_, programsErr := goIn(ctx, m.folder, "list", "-deps", "tool")
	if cmp.Or(tidyErr, testsErr, programsErr) != nil {
		return fmt.Errorf("%w\nIn %s, correct the imports or go.mod until \"GOWORK=off go mod tidy\" succeeds, and then run this command again. It keeps your edits", err, m.folder)
	}
	if _, err := goIn(ctx, m.folder, "mod", "tidy"); err != nil {
		fmt.Fprintln(m.out, `The tests of a dependency do not load, so use "go mod tidy -e" in the test module.`)
	}
	return nil
}
