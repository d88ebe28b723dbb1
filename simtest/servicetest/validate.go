package servicetest

// The mistakes that a test can make in its Service.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

const maxRequests, maxReplicas = 4, 5

func (s Service) check(app player.Application) error {
	switch {
	case len(app.Roles()) == 0:
		return errors.New("the Service needs Programs or Funcs")
	case s.Flow != nil && len(s.Requests)+len(s.Effects) > 0:
		return errors.New("a Service with a Flow can have neither Requests nor Effects; let the flow send and assert")
	case s.Flow == nil && (len(s.Requests) == 0 || len(s.Requests) > maxRequests):
		return fmt.Errorf("the Service has %d Requests, but needs from 1 to %d, since each order is run; a Flow can have more", len(s.Requests), maxRequests)
	case s.Flow == nil && len(s.Webhooks) > 0:
		return errors.New("Service.Webhooks needs a Flow; Requests come in any order anyway")
	case s.OrderIndependent && len(s.Requests) < 2:
		return errors.New("Service.OrderIndependent needs two or more Requests; send the steps before them in Setup")
	case s.Flow == nil && len(s.Rivals) > 0:
		return errors.New("Service.Rivals needs a Flow; with Requests, list the request of the other user too")
	case s.claims().deduplicates() && len(s.Effects) == 0:
		return errors.New("Service.Deduplicates and NeverRepeats need Effects; without them, any repeat is an outcome")
	}
	for _, r := range app.Requests {
		if err := r.Check(app.Roles()); err != nil {
			return err
		}
	}
	return cmp.Or(s.claims().check(), s.checkNames(app), s.checkDeploys(app), app.Effects.Check())
}

func (s Service) checkNames(app player.Application) error {
	for role, count := range s.Replicas {
		if !slices.Contains(app.Roles(), role) || count < 1 || count > maxReplicas {
			return fmt.Errorf("Service.Replicas has %d for %q, but needs from 1 to %d for one of %q", count, role, maxReplicas, app.Roles())
		}
	}
	for host := range s.IdempotencyKeys {
		if !slices.Contains(app.Hosts, host) {
			return fmt.Errorf("Service.IdempotencyKeys has the host %q, but the hosts are %q", host, app.Hosts)
		}
	}
	taken := []string{traffic.Client, traffic.Observer}
	for _, name := range append(slices.Concat(app.Workers()...), app.Hosts...) {
		if name == "" || strings.ContainsAny(name, ":/ ") {
			return errors.New("a process or an outside host must be a bare host name, without a scheme, a port or a path")
		}
		if slices.Contains(taken, name) {
			return fmt.Errorf("the name %q is taken", name)
		}
		taken = append(taken, name)
	}
	return nil
}

func (s Service) checkDeploys(app player.Application) error {
	switch {
	case len(s.Programs) == 0 && (s.DeployedFrom != "" || app.Migrates()):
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
