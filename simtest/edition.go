package simtest

import (
	"flag"

	"github.com/fencepost-sim/fencepost/internal/core/edition"
)

const editionFlag = "simtest.edition"

func init() {
	flag.StringVar(&edition.Flag, editionFlag, "", "override the `edition` of every test, as FENCEPOST_EDITION does")
}

// SetEdition gives an edition to each test of the package that has no Options.Edition. Call it in
// TestMain, before [Main]. "simtest module" writes that call for a new module.
func SetEdition(number int) { edition.Default = edition.Edition(number) }

// editionFlags repeats an override in a printed command, whose finding may depend on it.
func editionFlags() []string {
	if text := edition.Override(); text != "" {
		return []string{"-" + editionFlag + "=" + text}
	}
	return nil
}
