package injection

// Who talks to whom, and whom the system can do without.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Expendable is a group of processes of which the system survives the loss of Count.
type Expendable struct {
	Count     int
	Processes []string
}

// MayLose reports whether the system must survive the loss of all these processes.
func (x *Setting) MayLose(processes ...string) bool {
	covered := map[string]bool{}
	for _, group := range x.Expendable {
		lost := 0
		for _, process := range processes {
			if slices.Contains(group.Processes, process) {
				lost, covered[process] = lost+1, true
			}
		}
		if lost > group.Count {
			return false
		}
	}
	return len(covered) == len(processes)
}

func (x *Setting) observeLinks(sites []Site) {
	x.peers, x.cluster = map[string][]string{}, nil
	add := func(list []string, name string) []string {
		if i, known := slices.BinarySearch(list, name); !known {
			return slices.Insert(list, i, name)
		}
		return list
	}
	for _, s := range sites {
		if !Call(s, x) || s.Of(faultspec.Engine) || s.Peer == faultspec.Services {
			continue
		}
		x.peers[s.Process] = add(x.peers[s.Process], s.Peer)
		if !s.Of(faultspec.Network) {
			continue
		}
		x.peers[s.Peer] = add(x.peers[s.Peer], s.Process)
		if !slices.Contains(x.Drivers, s.Process) && !slices.Contains(x.Drivers, s.Peer) {
			x.cluster = add(add(x.cluster, s.Process), s.Peer)
		}
	}
}

// Peers lists the processes, stores and outside APIs that a process talks to.
func (x *Setting) Peers(process string) []string { return x.peers[process] }

// Cluster lists the processes that talk to one another, except drivers.
func (x *Setting) Cluster() []string { return x.cluster }
