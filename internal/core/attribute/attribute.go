// Package attribute carries what the gate needs to know from a test to simrun, as attributes in the
// output of go test -json. A verdict therefore never depends on the wording of a message.
package attribute

import (
	"os"
	"strings"
	"testing"
)

// Key says what the value of an attribute is.
type Key string

// The keys.
const (
	Incomplete Key = "fencepost.incomplete" // why a pass vouches for less than was asked
	Obsolete   Key = "fencepost.obsolete"   // a kept plan that injects nothing any more
	Accepted   Key = "fencepost.accepted"   // a finding of Options.Accept
	Gone       Key = "fencepost.gone"       // one that a complete search did not meet
	NeedsRace  Key = "fencepost.needs-race" // a kept plan of a data race, in a build without -race
	Kept       Key = "fencepost.kept"       // the file of a plan that was just saved
	Cell       Key = "fencepost.cell"       // a crash table with one of its cells, as JSON
	Record     Key = "fencepost.record"     // a part of the record of a failure; see Send
)

// Variable is set by the gate. Without it tests set no attributes, which would repeat their log.
const Variable = "FENCEPOST_ATTRIBUTES"

// UnderGate reports whether the gate has started the test, and reads its attributes.
func UnderGate() bool { return os.Getenv(Variable) != "" }

// Set sets an attribute of the test to the first line of the value.
func Set(t testing.TB, key Key, value string) {
	if UnderGate() {
		line, _, _ := strings.Cut(strings.ReplaceAll(value, "\r", ""), "\n")
		t.Attr(string(key), line)
	}
}
