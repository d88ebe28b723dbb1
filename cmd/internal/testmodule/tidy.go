package testmodule

// go mod tidy also loads packages that no test links, such as the tests of dependencies.

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// provider matches each module in the go command's message about an ambiguous import.
var provider = regexp.MustCompile(`(?m)^\t(\S+) v\S+ \(`)

// tidy overcomes the errors of packages that no test links, such as the engine's. A raised
// dependency may no longer require the version of a third that has kept an import unambiguous.
func (m module) tidy(ctx context.Context) error {
	untidy, err := m.tidyOnce(ctx)
	providers := provider.FindAllStringSubmatch(fmt.Sprint(untidy), -1)
	// Go prefers a module that go.mod names. So the one that was split off may be enough, and
	// naming the other too would keep the import ambiguous.
	slices.SortStableFunc(providers, func(a, b []string) int { return len(b[1]) - len(a[1]) })
	for _, match := range providers {
		own, listErr := m.list(ctx, "-mod=readonly", "-m", "-f={{.Path}}@{{.Version}}", match[1])
		isStillAmbiguous := strings.Contains(fmt.Sprint(untidy), "\t"+match[1]+" v")
		if listErr == nil && isStillAmbiguous {
			_, _ = goIn(ctx, m.folder, "mod", "edit", "-require="+own) // the listing below decides
			untidy, err = m.tidyOnce(ctx)
		}
	}
	m.notes.untidy = untidy
	if untidy == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	_, testsErr := goIn(ctx, m.folder, "list", "-deps", "-test", "./...")
	_, programsErr := goIn(ctx, m.folder, "list", "-deps", "tool")
	if cmp.Or(err, testsErr, programsErr) != nil {
		return fmt.Errorf("%w\nIn %s, correct the imports or go.mod until \"GOWORK=off go mod tidy\" succeeds, and then run this command again. It keeps your edits", untidy, m.folder)
	}
	return nil
}

// progress matches the lines of go mod tidy that are no errors.
var progress = regexp.MustCompile(`(?m)^go: (downloading|finding|found|warning:|upgraded|added|updated|switching) .*\n?`)

// tidyOnce returns the error that go mod tidy would have without -e, and its error with that flag.
// One call gives both, since looking for a missing package takes many seconds.
func (m module) tidyOnce(ctx context.Context) (untidy, err error) {
	defer overlay.PrintProgress("downloading and resolving modules", m.out)()
	command := exec.CommandContext(ctx, "go", "mod", "tidy", "-e")
	command.Dir = m.folder
	out, err := command.CombinedOutput()
	problems := strings.TrimSpace(progress.ReplaceAllString(string(out), ""))
	if problems == "" {
		return err, err
	}
	return fmt.Errorf("go mod tidy: %s", redact.Text(problems)), err
}

// holdUnlinked also holds the modules that tidy's error names. One that no program links may be too
// new for one that is held, as OpenTelemetry's SDK is for an older API.
func (m module) holdUnlinked(ctx context.Context, packages []string) error {
	if m.notes.untidy == nil {
		return nil
	}
	all, err := m.linked(ctx, packages...)
	if err != nil {
		return err
	}
	isLinked := map[string]bool{}
	for _, p := range all {
		isLinked[p.Module.Path] = true
	}
	// If that fails, the result advises the flag -e.
	selected, _ := m.list(ctx, "-mod=readonly", "-m", "-e", "-f={{if not .Replace}}{{.Path}} {{.Version}}{{end}}", "all")
	importer := regexp.MustCompile(`(\S+) imports\n\s+\S+: module `)
	var held []replacement
	for _, match := range importer.FindAllStringSubmatch(m.notes.untidy.Error(), -1) {
		var owner version // its path is the longest prefix, so it comes last
		for line := range strings.Lines(selected) {
			path, number, _ := strings.Cut(strings.TrimSpace(line), " ")
			if number != "" && strings.HasPrefix(match[1]+"/", path+"/") {
				owner = version{path, number}
			}
		}
		if owner.Path != "" && !isLinked[owner.Path] {
			held = append(held, replacement{version{Path: owner.Path}, owner})
		}
	}
	if len(held) == 0 {
		return nil
	}
	return m.hold(ctx, held, packages)
}
