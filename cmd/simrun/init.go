package main

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/draft"
)

var initCommand = &command{
	use:     "init PACKAGE.Type",
	summary: "Write a first workload for a type",
	details: `The test calls each exported method, and finds panics, hangs and leaks. It goes
into the package's folder, or into the current one for a package of another
module. No file is overwritten.`,
	examples: `  simrun init ./cache.Cache
  simrun init github.com/jellydator/ttlcache/v3.Cache`,
	args: operands{1, 1, "one type, such as ./cache.Cache"},
	new:  withoutFlags(writeDraft).new,
}

func writeDraft(ctx context.Context, c *call) error {
	d, err := draft.Write(ctx, c.args[0])
	if err != nil {
		return err
	}
	fmt.Fprintf(c.out, "wrote %s; operations: %d\n", d.Path, len(d.Ops))
	for _, gap := range d.Gaps {
		fmt.Fprintln(c.out, "gap:", gap)
	}
	if d.Hint != "" {
		fmt.Fprintln(c.out, "hint:", d.Hint)
	}
	_, err = fmt.Fprintf(c.out, "next: go mod tidy && simrun test -v -run %s %s\n", d.Test, d.Folder)
	return err
}
