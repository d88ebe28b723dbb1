package stress

// Building the packages, and making their lists of tests.

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// The names of the entries that are no single test.
const (
	buildName    = "[build]"
	togetherName = "[together]"
	inOrderName  = "[in order]"
	shuffledName = "[shuffled]"
)

// announcer passes what a build prints to the listener.
type announcer struct{ session *session }

func (a announcer) Write(text []byte) (int, error) {
	a.session.announce("%s", strings.TrimSpace(string(text)))
	return len(text), nil
}

// prepare lists the packages.
func (s *session) prepare() (*overlay.StressBuild, error) {
	flags := s.buildFlags(false)
	if s.Debug {
		flags = append(flags, "-gcflags=all=-N -l")
	}
	build, err := overlay.PrepareStress(flags, s.probes(), announcer{s})
	if err != nil {
		return nil, err
	}
	listed, err := build.Packages(s.Config.Packages)
	if err != nil {
		return nil, err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.Folders = foldersOf(build, listed, s.folder)
	s.splitsPackages = s.Shard.splitsPackages(len(listed))
	if s.splitsPackages && s.Shard.Of > 1 && !s.AllTogether {
		s.Notes = append(s.Notes, "the shards divide each package's tests, so they miss a test that disturbs one in another shard")
	}
	for i, p := range listed {
		if s.splitsPackages || s.Shard.has(i) {
			s.Outcome.Packages = append(s.Outcome.Packages, &Package{TestedPackage: p})
		}
	}
	return build, nil
}

// probes lists the changed functions for a build.
func (c *Config) probes() overlay.Probes {
	probes := overlay.Probes{}
	for _, function := range c.Changed {
		path := filepath.FromSlash(function.File)
		probes[path] = append(probes[path], function.From)
	}
	return probes
}

// build compiles the package with the given index, and lists its tests. A package that does not
// build is a result, and no error.
func (s *session) build(ctx context.Context, build *overlay.StressBuild, index int) error {
	p := s.Outcome.Packages[index]
	s.announce("building %s (%d of %d)", p.ImportPath, index+1, len(s.Outcome.Packages))
	p.binary = filepath.Join(s.folder, fmt.Sprint(index), strings.ReplaceAll(p.ImportPath, "/", "-")+".test")
	var names []string
	err := build.Compile(ctx, p.ImportPath, p.binary)
	if err == nil {
		names, err = s.list(ctx, p, p.binary)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if err != nil {
		p.BuildError = err.Error()
		s.listener.Broken(p)
		return nil
	}
	s.addTests(p, names)
	if count := len(s.Tests()); s.Replay && count > 1 {
		return fmt.Errorf("--replay needs one test, but %d match; select it with --run", count)
	}
	return nil
}

// addTests takes the names that a binary has listed.
func (s *session) addTests(p *Package, names []string) {
	var tests []string
	for _, name := range names {
		switch {
		case strings.HasPrefix(name, "Example"):
			p.Examples++
			p.LeftOut = append(p.LeftOut, name)
		case strings.HasPrefix(name, "Fuzz"):
			p.FuzzTests++
			p.LeftOut = append(p.LeftOut, name)
		case !slices.Contains(tests, name): // a package and its external tests may use one name
			tests = append(tests, name)
		}
	}
	p.selected = tests
	switch {
	case s.aims != nil:
		p.Tests = aimedTests(p, tests, s.aims)
	case s.Focus.Test != "":
		s.addStep(p, 0)
	case s.AllTogether && len(tests) > 0:
		p.Tests = []*Test{{Package: p, Name: togetherName, Members: tests, Shuffle: s.Shuffle}}
	default:
		for i, name := range tests {
			if !s.splitsPackages || s.Shard.has(i) {
				p.Tests = append(p.Tests, &Test{Package: p, Name: name})
			}
		}
	}
}

// split adds the subtests that are searched in place of some tests, and returns those subtests.
func (p *Package) split(tests []*Test) []*Test {
	var added []*Test
	for _, parent := range tests {
		var subtests []*Test
		for _, name := range parent.Subtests {
			subtests = append(subtests, &Test{Package: p, Name: name})
		}
		p.Tests = slices.Insert(p.Tests, slices.Index(p.Tests, parent)+1, subtests...)
		added = append(added, subtests...)
	}
	return added
}

// addGroups adds the parallel tests of each package as one, since go test runs those together.
// With -shuffle it also adds all tests as one, in random order.
func (s *session) addGroups() {
	if s.AllTogether || s.aims != nil || s.Focus.Test != "" {
		return
	}
	for _, p := range s.Outcome.Packages {
		passing := slices.DeleteFunc(slices.Clone(p.Tests), func(t *Test) bool { return !t.mayJoinAGroup() })
		parallel := slices.DeleteFunc(slices.Clone(passing), func(t *Test) bool { return !t.Parallel })
		if len(parallel) > 1 {
			p.Tests = append(p.Tests, groupOf(togetherName, parallel))
		}
		if len(passing) > 1 && s.Shuffle != 0 {
			shuffled := groupOf(shuffledName, passing)
			shuffled.Shuffle = s.Shuffle
			p.Tests = append(p.Tests, shuffled)
		}
	}
}

// addInOrder adds the passing tests of a package as one, for a single run as go test makes it. A
// change may leave state behind that breaks a later test.
func (p *Package) addInOrder() {
	passing := slices.DeleteFunc(slices.Clone(p.Tests), func(t *Test) bool { return !t.mayJoinAGroup() || t.Fails() })
	if len(passing) > 1 {
		p.Tests = append(p.Tests, groupOf(inOrderName, passing))
	}
}

func (t *Test) mayJoinAGroup() bool {
	isWhole := len(t.Subtests) == 0 && !strings.Contains(t.Name, "/") && t.Members == nil
	return t.Status == core.Searched && len(t.unsettled) == 0 && isWhole
}

// groupOf returns some tests of one package as one.
func groupOf(name string, tests []*Test) *Test {
	group := &Test{Package: tests[0].Package, Name: name}
	for _, t := range tests {
		group.Members = append(group.Members, t.Name)
	}
	return group
}

// buildWithRace builds the packages that have open tests with the race detector. It closes the
// tests that such a build lacks. A package that does not build costs no other one its search.
func (s *session) buildWithRace(ctx context.Context) error {
	build, err := overlay.PrepareStress(s.buildFlags(true), nil, announcer{s})
	if err != nil {
		return err
	}
	var broken []string
	var firstError error
	for _, p := range s.Outcome.Packages {
		if !slices.ContainsFunc(p.Tests, func(t *Test) bool { return !t.withRace.closed && !t.isReplaced() }) {
			continue
		}
		p.raceBinary = strings.TrimSuffix(p.binary, ".test") + "-race.test"
		var names []string
		err := build.Compile(ctx, p.ImportPath, p.raceBinary)
		if err == nil {
			names, err = s.list(ctx, p, p.raceBinary)
		}
		if err != nil {
			broken = append(broken, p.ImportPath)
			firstError = cmp.Or(firstError, err)
		}
		s.locked(func() { s.selectForRaces(p, names) })
	}
	if firstError != nil && ctx.Err() == nil {
		s.noteNoRaces(fmt.Errorf("in %s: %w", firstFew(broken), firstError))
	}
	return ctx.Err()
}

// selectForRaces takes the names that the binary with the race detector has listed. Build tags can
// give it other tests than the plain one.
func (s *session) selectForRaces(p *Package, names []string) {
	p.withRace = names
	for _, t := range p.Tests {
		if !slices.Contains(names, topLevel(t.Name)) && len(t.membersFor(true)) == 0 {
			t.withRace.closed = true
		}
	}
	added := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.Contains(p.selected, name) || slices.Contains(p.LeftOut, name)
	})
	if len(added) > 0 {
		s.Notes = append(s.Notes, onlyWithRaceText(p.ImportPath+" "+firstFew(added)))
	}
}

// membersFor returns the members of a group that one of the package's two binaries has.
func (t *Test) membersFor(race bool) []string {
	return slices.DeleteFunc(slices.Clone(t.Members), func(name string) bool {
		return race && !slices.Contains(t.Package.withRace, name)
	})
}

// removeAll also removes the folders that a test has made read-only.
func removeAll(folder string) {
	if os.RemoveAll(folder) == nil {
		return
	}
	// What cannot be removed even so stays in the system's temporary folder.
	_ = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = os.Chmod(path, 0o700)
		}
		return nil
	})
	_ = os.RemoveAll(folder)
}
