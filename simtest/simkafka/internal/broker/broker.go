// Package broker attaches kfake to a simulated world. The world's relay carries each request
// through the faults, and this package then hands it to kfake over a pipe.
package broker

import (
	"fmt"
	"regexp"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// Broker implements backend.Store. It needs no mutex, since one goroutine runs at a time, and none
// is preempted in the harness.
type Broker struct {
	world    backend.World
	cluster  *kfake.Cluster
	listener *listener
	// names has the topics by their IDs, which clients learn from metadata.
	names map[[16]byte]string
	log   *log
	// longestSession is the longest session timeout of a consumer so far. It is of slowestGroup.
	longestSession time.Duration
	slowestGroup   string
	// gapRound is the argument of VaryNumbers, and withGap has the topics that have got their gap.
	gapRound int
	withGap  []string
}

// maxSessionTimeout is Kafka's default, which is higher than kfake's.
const maxSessionTimeout = 30 * time.Minute

// versions are those of the newest release. Like a broker without a plugin for them, it asks for no
// metrics.
var versions = func() *kversion.Versions {
	all := kversion.Stable()
	all.SetMaxKeyVersion(kmsg.GetTelemetrySubscriptions.Int16(), -1)
	all.SetMaxKeyVersion(kmsg.PushTelemetry.Int16(), -1)
	return all
}()

// Start runs a broker on goroutines of the caller's process, which the end of the run destroys.
func Start(w backend.World, address string, topics []string, partitions int) (*Broker, error) {
	for _, topic := range topics {
		if err := checkTopic(topic); err != nil {
			return nil, err
		}
	}
	b := &Broker{world: w, listener: newListener(address), names: map[[16]byte]string{}}
	var err error
	b.cluster, err = kfake.NewCluster(
		kfake.NumBrokers(1),
		kfake.MaxVersions(versions),
		kfake.ListenFn(b.listener.listen),
		kfake.AllowAutoTopicCreation(),
		kfake.DefaultNumPartitions(partitions),
		kfake.SeedTopics(int32(partitions), topics...),
		kfake.GroupMaxSessionTimeout(maxSessionTimeout),
	)
	if err != nil {
		return nil, err
	}
	for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.Metadata, kmsg.CreateTopics} {
		b.cluster.ControlKey(key.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
			adjust(request)
			return nil, nil, false
		})
	}
	b.log = newLog(b.cluster, b.listener)
	return b, nil
}

// adjust changes a request before kfake serves it.
func adjust(request kmsg.Request) {
	switch r := request.(type) {
	case *kmsg.ProduceRequest:
		if r.Acks == 0 { // the timeline needs the result; the session withholds it from the client
			r.Acks = 1
		}
	case *kmsg.FetchRequest:
		r.SessionEpoch = -1 // a broker may decline a fetch session; a fetch can then be repeated
	case *kmsg.MetadataRequest:
		if r.Version < 4 { // the field is absent, and the protocol's default is true
			r.AllowAutoTopicCreation = true
		}
	case *kmsg.CreateTopicsRequest:
		for i := range r.Topics { // one node stands for a cluster of any size
			r.Topics[i].ReplicationFactor = min(r.Topics[i].ReplicationFactor, 1)
		}
	}
}

var legalTopic = regexp.MustCompile(`^[\w.-]{1,249}$`)

func checkTopic(topic string) error {
	if !legalTopic.MatchString(topic) {
		return fmt.Errorf("%q is no name of a topic, which has from 1 to 249 letters, digits, dots, hyphens and underscores", topic)
	}
	return nil
}

func (b *Broker) noteJoin(r *kmsg.JoinGroupRequest) {
	if timeout := time.Duration(r.SessionTimeoutMillis) * time.Millisecond; timeout > b.longestSession {
		b.longestSession = timeout
		b.slowestGroup = r.Group
	}
}

// Lease is that of state.Store. A dead consumer keeps its partitions until its session times out.
func (b *Broker) Lease() (time.Duration, string) {
	return b.longestSession, "the session timeout of the consumer group " + state.General(b.slowestGroup)
}

// Open implements backend.Store.
func (b *Broker) Open(client backend.Client) backend.Session {
	return &session{Client: client, broker: b, pipe: pipe{listener: b.listener}}
}

// Settle implements backend.Store. kfake has timers of its own.
func (b *Broker) Settle() time.Time { return time.Time{} }

// Failover implements backend.Store. No fault calls it.
func (b *Broker) Failover(faults.Fault) {}

// Close implements backend.Store. kfake holds nothing but memory.
func (b *Broker) Close() {}
