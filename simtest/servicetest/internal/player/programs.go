package player

// The programs that a process may run: today's, those of the deployed revision, and the migration
// of either.

import (
	"fmt"
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// job is what a process runs at its next start.
type job struct {
	version  scene.Version
	migrates bool
}

// migrateKey is the key of Service.OldPrograms that stands for Service.Migrate.
const migrateKey = "Migrate"

func isSet(p simtest.Program) bool { return p.Package != "" || p.Main != nil }

// program returns the zero value if a version has none for the job. A program from outside the
// repository is the same in both.
func (a Application) program(role string, j job) simtest.Program {
	program := a.Programs[role]
	if j.migrates {
		role = migrateKey
		program = a.Migrate
	}
	if j.version == scene.Current {
		return program
	}
	if other, differs := a.OldPrograms[role]; differs {
		program = other
	}
	if _, isLinked := a.From.Programs[program.Package]; isLinked || a.From.Covers(program.Package) {
		program.Package = a.From.Programs[program.Package]
		program.Dir = a.From.Folder(program.Dir)
	}
	return program
}

// withOldPrograms adds a name without a program for each that only the old version has.
func (a Application) withOldPrograms() Application {
	a.Programs = maps.Clone(a.Programs)
	for role := range a.OldPrograms {
		if _, isKept := a.Programs[role]; !isKept && role != migrateKey {
			a.Programs[role] = simtest.Program{}
		}
	}
	return a
}

// DeployedRoles lists the programs that a deploy replaces, adds or removes.
func (a Application) DeployedRoles() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a.withOldPrograms().Programs)), func(role string) bool {
		_, differs := a.OldPrograms[role]
		return !differs && !a.From.Covers(a.Programs[role].Package)
	})
}

// CheckRevision makes sure that From has programs.
func (a Application) CheckRevision() error {
	for _, role := range slices.Sorted(maps.Keys(a.OldPrograms)) {
		if path := a.OldPrograms[role].Package; a.From.Covers(path) && a.From.Programs[path] == "" {
			return fmt.Errorf("%s has no main package %s, which Service.OldPrograms names", a.From, path)
		}
	}
	hasOld := func(role string) bool { return isSet(a.program(role, job{version: scene.Old})) }
	if !slices.ContainsFunc(a.DeployedRoles(), hasOld) {
		return fmt.Errorf("%s has none of Service.Programs. If they have moved, give their old packages in Service.OldPrograms", a.From)
	}
	return nil
}
