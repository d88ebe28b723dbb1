package overlay

// A simrun and a simtest of different releases. The harness works only with its own patch of the
// runtime, so the release that the module requires always makes the overlay.

import (
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

const otherSimrun = "the simrun that has built the test is of another release of Fencepost than the one in go.mod"

// Under simrun test, a package needs no TestMain, so this cannot wait for Rebuild.
func init() {
	if !hasOtherPatch() || os.Getenv(fallbackVariable) != "" {
		return
	}
	if _, isGoTest := parentArguments(); isGoTest {
		rebuildAndExit()
	}
}

// hasOtherPatch reports whether the running test has the runtime of another release.
func hasOtherPatch() bool {
	if hooks.Runtime != nil {
		return false
	}
	_, isPatched := reflect.TypeFor[*runtime.Frames]().MethodByName("SimHooks")
	return isPatched
}

// withoutOtherPatch takes the flags with which another release's simrun has built the running test.
// Their overlay has that release's files and the user's, and the result keeps only the latter.
func withoutOtherPatch(flags []string) ([]string, error) {
	inherited := &build{given: flags}
	if err := inherited.readOwnOverlay(); err != nil {
		return nil, err
	}
	flags = withoutFlag(flags, "overlay")
	b, err := prepare(flags, allPackages, io.Discard)
	if err != nil {
		return nil, err
	}
	index := inherited.own
	maps.DeleteFunc(index.Replace, func(path, _ string) bool {
		_, isOurs := b.files[path]
		return isOurs || strings.HasPrefix(path, filepath.Join(b.GOROOT, "src")+string(filepath.Separator))
	})
	if len(index.Replace) == 0 {
		return flags, nil
	}
	file, err := b.cache.index(index)
	return append(flags, "-overlay="+file), err
}
