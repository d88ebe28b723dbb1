package overlay

// Leaving the engine and MongoDB out of tests that use neither. They are most of a build.

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

const (
	// coreTag makes package simtest drop the names of the engine and MongoDB.
	coreTag = "fencepost_core"
	harness = "github.com/fencepost-sim/fencepost"
	simtest = harness + "/simtest"
)

// beyondCore matches the packages of the engine and of MongoDB's drivers.
var beyondCore = regexp.MustCompile(`^` + harness + `/engine\b|\b(mongo-driver|mongo-go-driver|mgo)\b`)

func (b *build) coreFlag() string { return b.tagsWith(coreTag) }

// CoreFlag returns the flag with which the go command builds only the core, with the user's tags.
func CoreFlag() (string, error) {
	b, err := newBuild(nil)
	if err != nil {
		return "", err
	}
	return b.coreFlag(), nil
}

// tagsWith returns the flag -tags, with a tag added to the user's.
func (b *build) tagsWith(tag string) string {
	tags, _ := b.flag("tags")
	return "-tags=" + strings.Join(append(strings.Fields(tags), tag), ",")
}

// needsOnlyCore reports whether the tests, if they compile with the tag, do the same as without it.
// A program that only dials MongoDB compiles, so its driver has to give it away.
func (b *build) needsOnlyCore(ctx context.Context, packages []string) (simulates bool) {
	if tags, _ := b.flag("tags"); strings.Contains(tags, coreTag) {
		return false
	}
	const fields = "-json=ImportPath,Dir,DepOnly,IgnoredGoFiles"
	out, err := b.listBuild(ctx, packages, b.coreFlag(), "-test", "-deps", fields).Output()
	for decoder := json.NewDecoder(bytes.NewReader(out)); err == nil && decoder.More(); {
		var p listed
		if decoder.Decode(&p) != nil || beyondCore.MatchString(p.ImportPath) || !p.DepOnly && b.losesFiles(p) {
			return false
		}
		simulates = simulates || p.ImportPath == simtest
	}
	return simulates
}

// losesFiles reports whether the tag has excluded files, whose tests would silently not run.
func (b *build) losesFiles(p listed) bool {
	return slices.ContainsFunc(p.IgnoredGoFiles, func(name string) bool {
		text, _ := os.ReadFile(b.source(p.Dir, name)) // go list has just read it
		return bytes.Contains(text, []byte(coreTag))
	})
}

// droppedName matches a compiler's error about an exported name that is undefined, or about one of
// the types that the tag changes.
var droppedName = regexp.MustCompile(`undefined: (\w+\.)?[A-Z]|\b(simtest|finding|journal)"?\.[A-Z]`)

// MayNeedEngine reports whether some errors of the compiler may only be due to a build of the core
// alone. To find that out takes minutes, which an ordinary mistake in a test should not cost.
func MayNeedEngine(compilerErrors string) bool { return droppedName.MatchString(compilerErrors) }

// compilesWithCore asks the compiler, and go test finds that work in the cache. If the tag may be
// the cause of an error, the tests are built without it, unless the engine does not compile in this
// module: its errors would hide the user's.
func (b *build) compilesWithCore(ctx context.Context, packages []string) bool {
	const quiet = "-f={{/**/}}"
	out, err := b.listBuild(ctx, packages, b.coreFlag(), "-test", "-export", quiet).CombinedOutput()
	if err == nil || !MayNeedEngine(string(out)) {
		return true
	}
	return b.listBuild(ctx, []string{simtest}, "-export", quiet).Run() != nil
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
