// Package simkafka adds a Kafka broker to a world of package simtest.
//
//	broker := simkafka.New(w, simkafka.Options{Topics: []string{"orders"}})
//	broker.Produce(simkafka.Record{Topic: "orders", Value: `{"id": 7}`})
//	w.Exec("worker", simtest.Program{Package: "shop/cmd/worker", Env: []string{"KAFKA=" + broker.Addr()}})
//
// It works with kafka-go, sarama and franz-go. Each request is an injection point, such as
// kafka.produce.orders, kafka.fetch, kafka.offset-commit or kafka.join-group. Sessions expire in
// virtual time, so a frozen consumer loses its partitions. kafka-go and franz-go send from
// goroutines of their own, so a crash window may name their requests without a line of your code.
//
// The package needs the deterministic runtime; see simtest.Main. The clients keep connections and
// counters in package variables, so set simtest.Options.Isolate for processes that are functions.
//
// It is a module of its own, so that only its users depend on franz-go. Keep it at the same commit
// as Fencepost.
//
// # Limits
//
// The broker is franz-go's kfake, and has not been compared with a real one. It is one node that
// never crashes, so there is no replication, change of leader or loss of acknowledged records. A
// topic gets one replica, however many a client asks for. A new group does not wait for further
// members before its first rebalance, and quotas have no effect. There are no fetch sessions. A
// waiting fetch is answered 15 ms after its first record, so that simultaneous ones form a batch.
//
// TLS, SASL and the message formats before Kafka 0.11 end the test with an error, as does a broker
// in simtest.Options.Prepare. Clients that are written in C, such as confluent-kafka-go, cannot be
// simulated.
package simkafka

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simkafka/internal/broker"
)

// Options configures [New].
type Options struct {
	// Addr is the host and port in the simulated network. Set it for code with a fixed address, or
	// for a second broker. Default kafka.invalid:9092.
	Addr string
	// Topics exist from the start. Any other is created when a client asks for that, as with
	// Kafka's default auto.create.topics.enable. A group that joins before its topic exists may
	// get no partition, so list those that are consumed.
	Topics []string
	// Partitions is the number of partitions of each such topic, up to 1000. Default 1.
	Partitions int
}

const maxPartitions = 1000

// Record is a message in a topic. An empty key or value stands for null.
type Record struct {
	Topic      string
	Key, Value string
	Headers    map[string]string
	// Partition is where Produce puts it, whatever its key. The broker sets Offset.
	Partition int32
	Offset    int64
}

// Broker is the broker of one run. Its methods get no faults, and take no virtual time.
type Broker struct {
	world      backend.World
	server     *broker.Broker
	host, port string
}

// New adds an empty broker. Call it in the function that builds the world.
func New(w *simtest.World, options Options) *Broker {
	b := &Broker{world: w.Stores()}
	if err := b.start(options); err != nil {
		b.fail(err)
		panic(err) // simtest reports the failure instead
	}
	return b
}

func (b *Broker) start(options Options) (err error) {
	if options.Partitions < 0 || options.Partitions > maxPartitions {
		return fmt.Errorf("Options.Partitions is %d, but must be from 1 to %d, or 0 for the default of 1", options.Partitions, maxPartitions)
	}
	address := cmp.Or(options.Addr, "kafka.invalid:9092")
	b.server, err = broker.Start(b.world, address, options.Topics, cmp.Or(options.Partitions, 1))
	if err != nil {
		return err
	}
	b.world.Attach(b.server, backend.Config{Address: address})
	b.world.Lists(state.Store{Name: "Kafka at " + address, List: b.server.List, Lease: b.server.Lease, VaryNumbers: b.server.VaryNumbers})
	simos.Reserve(address)
	b.host, b.port, err = net.SplitHostPort(address)
	return err
}

func (b *Broker) fail(err error) { b.world.Fail(fmt.Errorf("simkafka: %w", err)) }

// Addr returns the address that processes dial.
func (b *Broker) Addr() string { return net.JoinHostPort(b.host, b.port) }

// Host returns the host of Addr.
func (b *Broker) Host() string { return b.host }

// Port returns the port of Addr.
func (b *Broker) Port() string { return b.port }

// Produce appends records, and creates their topics if necessary. Call it in the function that
// builds the world, or in a process. A record that the broker rejects ends the test with an error.
//
// These records are the test's input, so they are no part of an outcome of package servicetest.
func (b *Broker) Produce(records ...Record) {
	for _, r := range records {
		if err := b.server.Produce(broker.Record(r)); err != nil {
			b.fail(fmt.Errorf("a record for partition %d of the topic %q: %w", r.Partition, r.Topic, err))
		}
	}
}

// Records returns all that a consumer with read_committed could have read from a topic, in the
// order of arrival. Checks may call it.
func (b *Broker) Records(topic string) (records []Record) {
	for _, r := range b.server.Records(topic) {
		records = append(records, Record(r))
	}
	return records
}

// Request returns a request of a servicetest.Service that produces a record. As with any request,
// some runs send it twice, unless Service.SendsOnce is set.
func (b *Broker) Request(r Record) servicetest.Request {
	send := func(context.Context, *simtest.Process) error {
		b.Produce(r)
		return nil
	}
	return servicetest.Request{Name: "record:" + r.Topic, Send: send}
}
