package player

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// Application is the part of a servicetest.Service that is played. That type documents the fields.
type Application struct {
	Programs    map[string]simtest.Program
	Funcs       map[string]func(context.Context, *simtest.Process) error
	Replicas    map[string]int
	Sticky      bool
	Migrate     simtest.Program
	OldPrograms map[string]simtest.Program
	// From is the deployed revision, or nil.
	From *revision.Linked
	// Routes is nil until they are learned.
	Routes Routes

	Setup, Flow func(context.Context, *http.Client) error
	Requests    []Request
	Final       []int
	SendsOnce   bool

	// Hosts is sorted, and includes those of Replies.
	Hosts           []string
	Replies         map[string]http.Handler
	IdempotencyKeys map[string]string
	Rivals          map[string]func(*http.Request)
	Webhooks        []string

	Recovery time.Duration
	Effects  traffic.Counters
	Caches   []string

	// firstServes says that only the first replica of each program starts, and gets requests.
	firstServes bool
}

// Roles lists the names of the programs and functions.
func (a Application) Roles() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a.Programs)), maps.Keys(a.Funcs))
	slices.Sort(names)
	return names
}

// ReplicasOf lists the processes of a role.
func (a Application) ReplicasOf(role string) []string {
	names := []string{role}
	for n := 2; n <= a.Replicas[role]; n++ {
		names = append(names, fmt.Sprint(role, "-", n))
	}
	return names
}

// Workers has the replicas of each role.
func (a Application) Workers() (groups [][]string) {
	for _, role := range a.Roles() {
		groups = append(groups, a.ReplicasOf(role))
	}
	return groups
}

// Runs reports whether a host is the client, or has one of the application's processes in some
// scene. A deploy adds a second replica.
func (a Application) Runs(host string) bool {
	isOfRole := func(role string) bool { return host == role+"-2" || slices.Contains(a.ReplicasOf(role), host) }
	return host == crashtable.Client || slices.ContainsFunc(a.Roles(), isOfRole)
}

// Migrates reports whether today's version has a migration.
func (a Application) Migrates() bool { return isSet(a.Migrate) }

// serving lists the replicas that start with the run, and get requests.
func (a Application) serving(role string) []string {
	if a.firstServes {
		return []string{role}
	}
	return a.ReplicasOf(role)
}

// AsReference leaves the further replicas idle, or a race between replicas would count as correct.
// It counts no effects either, since the table's own runs report one that is missing.
func (a Application) AsReference() Application {
	a.firstServes = true
	a.Effects = nil
	return a
}

// In returns the application with the processes of a scene.
func (a Application) In(s scene.Scene) Application {
	if s.Versions == nil {
		return a
	}
	a = a.withOldPrograms()
	a.Replicas = map[string]int{}
	for _, role := range s.Versions.Surge {
		a.Replicas[role] = 2
	}
	a.firstServes = true
	a.Effects = nil // the old version may have others
	return a
}
