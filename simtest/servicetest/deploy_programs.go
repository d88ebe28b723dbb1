package servicetest

// The programs that a process may run: today's, those of Service.DeployedFrom, and the migration of
// either.

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
	"github.com/fencepost-sim/fencepost/simtest"
)

// version is one of an application.
type version int

const (
	current version = iota
	old
)

func (v version) String() string {
	if v == old {
		return "the old version"
	}
	return "the new version"
}

// job is what a process runs at its next start.
type job struct {
	version
	migrates bool
}

// migrateKey is the key of Service.OldPrograms that stands for Service.Migrate.
const migrateKey = "Migrate"

func isSet(p simtest.Program) bool { return p.Package != "" || p.Main != nil }

// program returns the zero value if a version has none for the job. A program from outside the
// repository is the same in both.
func (s Service) program(role string, j job, from *revision.Linked) simtest.Program {
	program := s.Programs[role]
	if j.migrates {
		role = migrateKey
		program = s.Migrate
	}
	if j.version == current {
		return program
	}
	if other, differs := s.OldPrograms[role]; differs {
		program = other
	}
	if _, isLinked := from.Programs[program.Package]; isLinked || from.Covers(program.Package) {
		program.Package = from.Programs[program.Package]
		program.Dir = from.Folder(program.Dir)
	}
	return program
}

// withOldPrograms adds a name without a program for each that only the old version has.
func (s Service) withOldPrograms() Service {
	s.Programs = maps.Clone(s.Programs)
	for role := range s.OldPrograms {
		if _, isKept := s.Programs[role]; !isKept && role != migrateKey {
			s.Programs[role] = simtest.Program{}
		}
	}
	return s
}

// deployedRoles lists the programs that a deploy replaces, adds or removes.
func (s Service) deployedRoles(from *revision.Linked) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.withOldPrograms().Programs)), func(role string) bool {
		_, differs := s.OldPrograms[role]
		return !differs && !from.Covers(s.Programs[role].Package)
	})
}

// oldRevision returns that of DeployedFrom, once it is sure to have programs.
func (s Service) oldRevision() (*revision.Linked, error) {
	from, err := revision.Lookup(s.DeployedFrom)
	if err != nil {
		return nil, err
	}
	for _, role := range slices.Sorted(maps.Keys(s.OldPrograms)) {
		if path := s.OldPrograms[role].Package; from.Covers(path) && from.Programs[path] == "" {
			return nil, fmt.Errorf("%s has no main package %s, which Service.OldPrograms names", from, path)
		}
	}
	hasOld := func(role string) bool { return isSet(s.program(role, job{version: old}, from)) }
	if !slices.ContainsFunc(s.deployedRoles(from), hasOld) {
		return nil, fmt.Errorf("%s has none of Service.Programs. If they have moved, give their old packages in Service.OldPrograms", from)
	}
	return from, nil
}

func (s Service) checkDeploys() error {
	switch {
	case len(s.Programs) == 0 && (s.DeployedFrom != "" || isSet(s.Migrate)):
		return errors.New("Service.DeployedFrom and Service.Migrate need Programs")
	case len(s.OldPrograms) > 0 && s.DeployedFrom == "":
		return errors.New("Service.OldPrograms needs DeployedFrom")
	}
	for role := range s.OldPrograms {
		if _, isFunc := s.Funcs[role]; isFunc {
			return fmt.Errorf("the name %q is taken", role)
		}
	}
	return nil
}

// exec adds a process whose program depends on how far the run has come.
func (d *serviceDriver) exec(name, role string) {
	candidates := []job{{current, false}, {current, true}}
	if d.script.deploy != nil {
		candidates = append(candidates, job{old, false}, job{old, true})
	}
	var jobs []job
	var programs []crashtable.Program
	for _, j := range candidates {
		if program := d.service.program(role, j, d.from); isSet(program) {
			jobs = append(jobs, j)
			programs = append(programs, crashtable.Program(program))
		}
	}
	d.run.Exec(name, programs, func() (index int) {
		d.run.Inspect(func(crashtable.Moment) {
			index = -1
			if j, isOn := d.jobs[name]; isOn {
				index = slices.Index(jobs, j)
			}
		})
		return index
	})
}

// moveFiles lets a job find what the other version has written into its Program.Dir, which is
// another folder of the machine.
func (d *serviceDriver) moveFiles(name string, j job) {
	if d.script.deploy == nil {
		return
	}
	role := d.run.Subject.ReplicasOf(name)[0]
	if d.service.program(role, job{old, j.migrates}, d.from).Dir == d.service.program(role, job{current, j.migrates}, d.from).Dir {
		return
	}
	from, to := d.from.Checkout, d.from.Root
	if j.version == old {
		from, to = to, from
	}
	hooks.Runtime.Outside(func() {
		if err := d.run.Storage.Disk(name).Move(from, to); err != nil {
			d.run.Refuse(fmt.Errorf("servicetest: the files of %s cannot be handed to %s: %w", name, j.version, err))
		}
	})
}
