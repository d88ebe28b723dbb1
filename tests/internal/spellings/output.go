package spellings

// What a user reads in the output of a test, and the command that they copy from it.

import (
	"embed"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/text/live"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

type recorder struct {
	testing.TB
	text strings.Builder
}

func (r *recorder) Error(values ...any)                 { fmt.Fprintln(&r.text, values...) }
func (r *recorder) Errorf(format string, values ...any) { r.Error(fmt.Sprintf(format, values...)) }
func (r *recorder) Log(values ...any)                   { r.Error(values...) }

// output returns what the test of an application prints without -v.
func (a application) output(t *testing.T, store Store, options simtest.Options) string {
	documented.Verbose(t, false)
	shown := filepath.Join(t.TempDir(), "live")
	if err := os.WriteFile(shown, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv(live.Variable, shown)
	r := &recorder{TB: t}
	servicetest.Check(r, options, func(w *simtest.World) servicetest.Service { return a.service(w, store) })
	early, err := os.ReadFile(shown)
	if err != nil {
		t.Fatal(err)
	}
	return r.text.String() + string(early)
}

// block is the text of one finding.
type block string

var firstFinding = regexp.MustCompile(`(?s)finding 1: .*?\nreproduce .*? known [^\n]*`)

func (b block) field(label string) string {
	_, rest, _ := strings.Cut(string(b), "\n"+label+" ")
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(line)
}

//go:embed bugs.go aborts.go expiring.go failures.go
var sourceOfBugs embed.FS

var lineOfBugs = regexp.MustCompile(`\b((?:bugs|aborts|expiring|failures)\.go):(\d+)`)

// code returns the source of each line of the handlers that the block names.
func (b block) code() (text string) {
	for _, match := range lineOfBugs.FindAllStringSubmatch(string(b), -1) {
		source, _ := sourceOfBugs.ReadFile(match[1]) // it is one of those
		number, _ := strconv.Atoi(match[2])          // it has only digits
		text += strings.Split(string(source), "\n")[number-1] + "\n"
	}
	return text
}

var quotedFlag = regexp.MustCompile(`-(simtest\.\w+) '([^']*)'`)

// setFlags sets those of the block's command, until the test ends.
func (b block) setFlags(t *testing.T) {
	for _, match := range quotedFlag.FindAllStringSubmatch(b.field("reproduce"), -1) {
		name, value := match[1], match[2]
		if err := flag.Set(name, value); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = flag.Set(name, "") }) // it has just been set
	}
}
