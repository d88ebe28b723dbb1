package overlay

// Running go list with the flags of the tests' build.

import (
	"context"
	"os/exec"
	"slices"
	"strings"
)

const (
	harness = "github.com/fencepost-sim/fencepost"
	simtest = harness + "/simtest"
)

// tagsWith returns the flag -tags, with a tag added to the user's.
func (b *build) tagsWith(tag string) string {
	tags, _ := b.flag("tags")
	return "-tags=" + strings.Join(append(strings.Fields(tags), tag), ",")
}

// listBuild returns a go list that sees and compiles what go test will, linked programs included.
func (b *build) listBuild(ctx context.Context, packages []string, flags ...string) *exec.Cmd {
	const shared = "asan asmflags buildmode gcflags installsuffix mod modfile msan overlay p pgo race tags toolexec trimpath"
	given := []string{"-buildvcs=false"}
	for _, a := range parseArguments(b.given) {
		if slices.Contains(strings.Fields(shared), a.name) {
			given = append(given, a.words...)
		}
	}
	return collectLess(b.command(ctx, "list", slices.Concat(given, flags, packages)))
}
