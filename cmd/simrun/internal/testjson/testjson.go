// Package testjson has the format of "go test -json", which "go doc test2json" describes.
package testjson

import (
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
)

// Event is one line.
type Event struct {
	// Time is in RFC 3339. It is text, so that a log in which it is masked can still be read.
	Time            string
	Action, Package string
	Test, Output    string  `json:",omitempty"`
	Elapsed         float64 `json:",omitempty"`
	// ImportPath and FailedBuild name a package that is compiled.
	ImportPath, FailedBuild string `json:",omitempty"`
	// Key and Value are those of the action "attr".
	Key   attribute.Key `json:",omitempty"`
	Value string        `json:",omitempty"`
}
