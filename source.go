// Package fencepost is the project's own. It embeds the source of the harness, which "simrun
// stress" compiles into tests whose module does not require Fencepost. To simulate your code, start
// with package simtest.
package fencepost

import (
	"embed"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
)

//go:embed faults/*.go simtest/*.go simtest/internal/plugin/*.go all:internal/core all:internal/stress all:internal/tables
var source embed.FS

func init() { overlay.HarnessSource = source }
