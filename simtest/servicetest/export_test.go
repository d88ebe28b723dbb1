package servicetest

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Settled returns the state that an application leaves without faults, its form, and what the
// output says about that.
func Settled(open func(*simtest.World) Service) (outcome.Listing, *outcome.Form, []string, error) {
	a := &application{open: open}
	if _, err := simtest.Explore(simtest.Options{Plan: "scene in-order"}, a.build); err != nil {
		return outcome.Listing{}, nil, nil, err
	}
	return a.references.all[0].probes[0].after, a.references.form, slices.Clone(a.references.report), nil
}
