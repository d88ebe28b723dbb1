package messaging

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simkafka"
	"github.com/fencepost-sim/fencepost/simtest/simsmtp"
)

// produced returns the records of the topic after one process has run.
func produced(t *testing.T, plan string, run func(context.Context) error) []simkafka.Record {
	t.Helper()
	var broker *simkafka.Broker
	var result *error
	play(t, plan, func(w *simtest.World) {
		broker = simkafka.New(w, simkafka.Options{})
		result = once(w, run)
	})
	if *result != nil {
		t.Fatal(*result)
	}
	return broker.Records(topic)
}

func TestWhatAFaultDoesToEachProducer(t *testing.T) {
	const at = " process=app point=kafka.produce.parcels occurrence=1"
	for plan, copies := range map[string]map[string]int{
		"": {"kafka-go": 1, "sarama": 1, "franz-go": 1},
		// By default kafka-go waits for no acknowledgement, and only franz-go is idempotent.
		"fault lose-request position=before" + at:   {"kafka-go": 0, "sarama": 1, "franz-go": 1},
		"fault lose-reply position=unanswered" + at: {"kafka-go": 1, "sarama": 2, "franz-go": 1},
	} {
		for _, c := range clients {
			got := produced(t, plan, func(ctx context.Context) error { return c.produce(ctx, topic, "k", "v") })
			var want []simkafka.Record
			for offset := range copies[c.name] {
				want = append(want, simkafka.Record{Topic: topic, Key: "k", Value: "v", Offset: int64(offset)})
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s under %q: got %v, want %v", c.name, plan, got, want)
			}
		}
	}
}

func TestUnacknowledgedRecordsOutliveTheirProducer(t *testing.T) {
	var broker *simkafka.Broker
	play(t, "", func(w *simtest.World) {
		broker = simkafka.New(w, simkafka.Options{Topics: []string{topic}})
		w.Exec("app", simtest.Program{Main: func() {
			writer := kafka.Writer{Addr: kafka.TCP(address), Topic: topic, BatchSize: 1}
			writer.WriteMessages(context.Background(), make([]kafka.Message, 3)...)
			os.Exit(0)
		}})
	})
	if got := broker.Records(topic); len(got) != 3 {
		t.Errorf("got %v", got)
	}
}

func TestOnlyCommittedTransactionsShow(t *testing.T) {
	got := produced(t, "", func(ctx context.Context) error {
		client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.TransactionalID("t"), kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation())
		if err != nil {
			return err
		}
		defer client.Close()
		begin := func(value string) error {
			return errors.Join(client.BeginTransaction(), client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
		}
		return errors.Join(begin("aborted"), client.EndTransaction(ctx, kgo.TryAbort),
			begin("committed"), client.EndTransaction(ctx, kgo.TryCommit), begin("open"))
	})
	if len(got) != 1 || got[0].Value != "committed" {
		t.Errorf("got %v", got)
	}
}

func TestAClientCreatesAReplicatedTopic(t *testing.T) {
	got := produced(t, "", func(ctx context.Context) error {
		admin, err := kafka.Dial("tcp", address)
		if err != nil {
			return err
		}
		if err := admin.CreateTopics(kafka.TopicConfig{Topic: topic, NumPartitions: 3, ReplicationFactor: 3}); err != nil {
			return err
		}
		leader, err := kafka.DialLeader(ctx, "tcp", address, topic, 2)
		if err != nil {
			return err
		}
		_, err = leader.WriteMessages(kafka.Message{Value: []byte("v"), Headers: []kafka.Header{{Key: "type", Value: []byte("sent")}}})
		return err
	})
	want := []simkafka.Record{{Topic: topic, Value: "v", Partition: 2, Headers: map[string]string{"type": "sent"}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAStoppedConsumerLosesItsPartitions(t *testing.T) {
	for plan, want := range map[string][]string{
		"": {"a", "b"},
		"fault freeze process=a point=time.20s position=before span=5m":    {"b", "b"},
		"fault crash process=b point=kafka.join-group position=unanswered": {"a", "a"},
		"fault crash process=b point=time.1.5s position=before":            {"a", "a"}, // its join is pending
	} {
		for _, c := range clients {
			var got []string
			play(t, plan, func(w *simtest.World) {
				got = nil
				broker := simkafka.New(w, simkafka.Options{Topics: []string{topic}, Partitions: 2})
				for i, name := range []string{"a", "b"} {
					w.Go(name, func(ctx context.Context, _ *simtest.Process) error {
						time.Sleep(time.Duration(i) * time.Second)
						return c.consume(ctx, func(_ string, commit func()) {
							got = append(got, name)
							commit()
						})
					})
				}
				w.Client("producer", func(context.Context, *simtest.Process) error {
					time.Sleep(time.Minute)
					broker.Produce(simkafka.Record{Topic: topic}, simkafka.Record{Topic: topic, Partition: 1})
					time.Sleep(session)
					return nil
				})
			})
			got = got[:min(len(got), 2)] // a consumer may get them again when it thaws
			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("%s under %q: the records went to %v, want %v", c.name, plan, got, want)
			}
		}
	}
}

func TestMalformedRequestsCloseOnlyTheirConnection(t *testing.T) {
	got := produced(t, "", func(ctx context.Context) error {
		for _, data := range []string{"GET / HTTP/1.1\r\n\r\n", "\x00\x00\x00\x00", "\x00\x00\x00\x02\x7f\x7f", "\x00\x00\x00\x05\x00\x01\x00\x05\x00"} {
			conn, err := net.Dial("tcp", address)
			if err != nil {
				return err
			}
			io.WriteString(conn, data)
			if _, err := conn.Read(make([]byte, 1)); err != io.EOF {
				return errors.Join(errors.New("want EOF"), err)
			}
		}
		return produceBySarama(ctx, topic, "k", "v")
	})
	if len(got) != 1 {
		t.Errorf("got %v", got)
	}
}

func TestWhatTheBrokerCannotDoIsAnError(t *testing.T) {
	pings := func(option kgo.Opt) func(*simtest.World) {
		return func(w *simtest.World) {
			simkafka.New(w, simkafka.Options{})
			once(w, func(ctx context.Context) error {
				client, _ := kgo.NewClient(kgo.SeedBrokers(address), option)
				return client.Ping(ctx)
			})
		}
	}
	with := func(options simkafka.Options, records ...simkafka.Record) func(*simtest.World) {
		return func(w *simtest.World) {
			simkafka.New(w, options).Produce(records...)
			once(w, func(context.Context) error { return nil })
		}
	}
	for want, build := range map[string]func(*simtest.World){
		"no TLS":                   pings(kgo.DialTLSConfig(&tls.Config{})),
		"no SASL":                  pings(kgo.SASL(plain.Auth{User: "shop", Pass: "secret"}.AsMechanism())),
		"not a host and a port":    with(simkafka.Options{Addr: "kafka"}),
		"Options.Partitions is -1": with(simkafka.Options{Partitions: -1}),
		`"a b" is no name`:         with(simkafka.Options{Topics: []string{"a b"}}),
		`"" is no name`:            with(simkafka.Options{}, simkafka.Record{}),
		"partition 5":              with(simkafka.Options{}, simkafka.Record{Topic: topic, Partition: 5}),
	} {
		if _, err := explore("", build); !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestATimelineHasTopicsAndNoSecrets(t *testing.T) {
	r := &recorder{TB: t}
	simtest.Check(r, simtest.Options{Plan: "\n", Isolate: true}, func(w *simtest.World) {
		simkafka.New(w, simkafka.Options{})
		simsmtp.New(w, simsmtp.Options{Addr: mailAddress})
		once(w, func(ctx context.Context) error {
			return errors.Join(produceByFranz(ctx, topic, "", "7"), produceByFranz(ctx, "users", "", `{"password": "hunter2"}`),
				sendMail("Subject: Welcome\r\n\r\nhunter2"))
		})
		w.Finally("the timeline is printed", func() error { return errors.New("as intended") })
	})
	const want = "Produce parcels/0 `7` → offset 0\nProduce users/0 …\nMAIL \"Welcome\" to buyer@example.com → accepted…"
	documented.Block{Page: t.Name(), Text: want}.ExpectIn(t, r.text.String())
	if strings.Contains(r.text.String(), "hunter2") {
		t.Errorf("a secret is printed:\n%s", &r.text)
	}
}
