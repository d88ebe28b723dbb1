package world

// Partitions of single links. Unlike the fault partition, they leave a process its other peers.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// cut is one direction of a link that carries nothing. It is of the network, so it outlasts
// restarts.
type cut struct {
	from, to string
	until    time.Duration
}

func init() {
	// With a single peer, a cut link is a partition.
	severalPeers := func(s site, x *setting) bool { return len(x.Peers(s.Process)) > 1 }
	aPeer := in.Requirement{What: "peers that the run has", Holds: in.Anywhere}
	define(definition{Kind: faults.CutLink, Cause: in.UnknownResult, Needs: aPeer, Outage: severalPeers, Peers: peersToCut, Tries: []try{
		{Position: before, At: in.And(waiting, severalPeers), Spans: in.LongestLease},
		{Position: before, At: in.And(firstCall, severalPeers), Spans: in.LongestLease},
	}}, func(t *Task, f faults.Fault) {
		t.process.world.cutLinks([]string{t.process.name}, faultspec.Peers(f.Peers), f.Span)
		t.process.world.cutLinks(faultspec.Peers(f.Peers), []string{t.process.name}, f.Span)
	})

	hasPeers := func(s site, x *setting) bool { return len(x.Peers(s.Process)) > 0 }
	oneWay := []try{{Position: before, At: in.And(waiting, hasPeers), Spans: in.LongestLease}}
	define(definition{Kind: faults.CutOutbound, Cause: in.UnknownResult, Needs: aPeer, Outage: hasPeers, Peers: peersToCut, Tries: oneWay},
		func(t *Task, f faults.Fault) {
			t.process.world.cutLinks([]string{t.process.name}, faultspec.Peers(f.Peers), f.Span)
		})
	define(definition{Kind: faults.CutInbound, Cause: in.UnknownResult, Needs: aPeer, Outage: hasPeers, Peers: peersToCut, Tries: oneWay},
		func(t *Task, f faults.Fault) {
			t.process.world.cutLinks(faultspec.Peers(f.Peers), []string{t.process.name}, f.Span)
		})

	// In a smaller cluster, one of the groups is a single process, whose links cut-link cuts.
	inLargeCluster := func(s site, x *setting) bool { return len(x.Cluster()) >= 4 && slices.Contains(x.Cluster(), s.Process) }
	define(definition{Kind: faults.SplitNetwork, Cause: in.UnknownResult, Needs: aPeer, Outage: inLargeCluster, Peers: halves, Tries: []try{
		{Position: before, At: in.And(waiting, inLargeCluster), Spans: in.LongestLease},
	}}, func(t *Task, f faults.Fault) {
		groups := faultspec.Groups(f.Peers)
		for i, group := range groups {
			t.process.world.cutLinks(group, slices.Concat(slices.Delete(slices.Clone(groups), i, i+1)...), f.Span)
		}
	})
}

func firstCall(s site, x *setting) bool { return in.Call(s, x) && s.Occurrence == 1 }

// peersToCut returns the peer of a call. Elsewhere it returns each peer alone, all but each, and
// the rest of the cluster: a leader may keep its clients and stores, and lose its followers.
func peersToCut(s site, x *setting) (all []string) {
	if s.Call {
		return []string{s.Peer}
	}
	peers := x.Peers(s.Process)
	members := slices.DeleteFunc(slices.Clone(peers), func(peer string) bool { return !slices.Contains(x.Cluster(), peer) })
	if len(members) > 1 && len(members) < len(peers)-1 {
		all = append(all, strings.Join(members, ","))
	}
	all = append(all, peers...)
	for i := 0; i < len(peers) && len(peers) > 2; i++ {
		all = append(all, strings.Join(slices.Delete(slices.Clone(peers), i, i+1), ","))
	}
	return all
}

// halves splits the cluster so that the site's process is in the smaller half.
func halves(s site, x *setting) []string {
	members := x.Cluster()
	first := slices.Index(members, s.Process)
	members = slices.Concat(members[first:], members[:first])
	return []string{strings.Join(members[:len(members)/2], ",") + "/" + strings.Join(members[len(members)/2:], ",")}
}

func (w *World) cutLinks(senders, receivers []string, span time.Duration) {
	for _, from := range senders {
		for _, to := range receivers {
			w.cuts = append(w.cuts, cut{from, to, w.now + span})
		}
	}
	w.linksCut()
	w.config.Plugin.LinksCut(func(from, to string) bool { return w.cutFor(from, to) > 0 })
	w.HoldWhileAlive(span, func() {
		w.cuts = slices.DeleteFunc(w.cuts, func(c cut) bool { return c.until <= w.now })
	})
}

// cutFor returns how much longer nothing gets from one host to another.
func (w *World) cutFor(from, to string) (left time.Duration) {
	for _, c := range w.cuts {
		if c.from == from && c.to == to {
			left = max(left, c.until-w.trueNow())
		}
	}
	return left
}

// trueNow is the time for user code too, which may run while the scheduler sleeps.
func (w *World) trueNow() time.Duration {
	if w.bubble == nil {
		return w.now
	}
	return max(w.now, w.bubble.Now())
}

// isCut reports whether a cut link loses the request of a call, or else its reply.
func (c Call) isCut(reply bool) bool {
	if len(c.world.cuts) == 0 {
		return false
	}
	from, to := c.Task.process.name, operation.At(c.Point).Peer
	if reply {
		from, to = to, from
	}
	return c.world.cutFor(from, to) > 0
}
