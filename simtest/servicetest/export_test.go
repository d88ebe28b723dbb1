//go:build fencepost_integration

package servicetest

import (
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/origin"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
)

// Settled returns the state that an application leaves without faults, its form, and what the
// output says about that.
func Settled(open func(*simtest.World) Service) (outcome.Listing, *outcome.Form, []string, error) {
	runs := newTable(simtest.Options{}, open)
	if _, err := simtest.Explore(simtest.Options{Plan: "scene in-order"}, runs.Build); err != nil {
		return outcome.Listing{}, nil, nil, err
	}
	return runs.Library.Usual(rows.InAnyOrder).Plain.State, runs.Library.Usual(rows.InAnyOrder).Form, runs.Report(), nil
}

// Traced runs a table, and passes on what the origins of each outcome are derived from.
func Traced(open func(*simtest.World) Service, visit func(origin.Work, origin.Run, outcome.Ending)) error {
	runs := newTable(simtest.Options{}, open)
	runs.Tracing = visit
	_, err := simtest.Explore(tableOnly(simtest.Options{}), runs.Build)
	return err
}
