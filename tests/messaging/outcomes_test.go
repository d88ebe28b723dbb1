package messaging

// What the table of an application compares of Kafka, and the checkup of a consumer.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simkafka"
)

// harmsOf returns those of all findings, or with onlyImportant of the important ones.
func harmsOf(t *testing.T, options simtest.Options, onlyImportant bool, open func(*simtest.World) servicetest.Service) (harms []string) {
	t.Helper()
	report, err := servicetest.Explore(options, func(w *simtest.World) servicetest.Service {
		simkafka.New(w, simkafka.Options{Topics: []string{topic}})
		return open(w)
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range report.CrashTable.Findings {
		if !onlyImportant || !f.IsMinor {
			harms = append(harms, f.Harms...)
		}
	}
	return harms
}

// publishing is an API with one step, and a new client for each request.
func publishing(serve func(context.Context, *kgo.Client) error, options ...kgo.Opt) servicetest.Service {
	api := func(ctx context.Context, _ *simtest.Process) error {
		go http.ListenAndServe(":80", http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
			ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
			defer cancel()
			client, err := kgo.NewClient(append(options, kgo.SeedBrokers(address), kgo.DefaultProduceTopic(topic))...)
			if err == nil {
				defer client.Close()
				err = serve(ctx, client)
			}
			if err != nil {
				out.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		<-ctx.Done()
		return nil
	}
	return servicetest.Service{
		Funcs: map[string]mainFunc{"api": api}, Recovery: 15 * time.Second, Hosts: []string{"rates.example"},
		Requests: []servicetest.Request{servicetest.Post("http://api/parcels", "")},
	}
}

func TestAllOfARecordIsCompared(t *testing.T) {
	record := func(key string, value []byte, headers ...kgo.RecordHeader) *kgo.Record {
		return &kgo.Record{Key: []byte(key), Value: value, Headers: headers}
	}
	packed, sent := []byte("packed"), []byte("sent")
	for want, change := range map[string]func([]*kgo.Record){
		"kafka:parcels is in another order":    func(r []*kgo.Record) { r[0], r[1] = r[1], r[0] },
		"kafka:parcels.header.type is not set": func(r []*kgo.Record) { r[0].Headers = nil },
		"record.tombstone is set":              func(r []*kgo.Record) { r[2].Value = nil },
		"":                                     func(r []*kgo.Record) { r[1], r[2] = r[2], r[1] }, // of two keys
	} {
		harms := harmsOf(t, only(), false, func(*simtest.World) servicetest.Service {
			service := publishing(func(ctx context.Context, client *kgo.Client) error {
				id := fmt.Sprint("parcel-", time.Now().UnixNano())
				records := []*kgo.Record{record(id, packed, kgo.RecordHeader{Key: "type", Value: packed}), record(id, sent), record("total", []byte{})}
				if answer, err := http.Post("http://rates.example/quote", "", nil); err != nil || answer.StatusCode != http.StatusOK {
					change(records)
				}
				return client.ProduceSync(ctx, records...).FirstErr()
			})
			service.SendsOnce = true
			service.Ignore = []string{"POST rates.example/quote"}
			return service
		})
		if got := strings.Join(harms, "; "); !strings.Contains(got, want) || strings.Contains(got, "kafka:") != (want != "") {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestStoredOffsetMayDifferAfterAnAbortedTransaction(t *testing.T) {
	harms := harmsOf(t, only(faults.Crash), true, func(w *simtest.World) servicetest.Service {
		path := w.Disk("api").Path("offset")
		return publishing(func(ctx context.Context, client *kgo.Client) error {
			record := kgo.StringRecord("packed")
			if err := errors.Join(client.BeginTransaction(), client.ProduceSync(ctx, record).FirstErr()); err != nil {
				return err
			}
			if err := client.EndTransaction(ctx, kgo.TryCommit); err != nil {
				return err
			}
			return os.WriteFile(path, fmt.Append(nil, record.Offset+1), 0o600)
		}, kgo.TransactionalID("api"), kgo.TransactionTimeout(5*time.Second))
	})
	if len(harms) > 0 {
		t.Error(harms)
	}
}

func TestConsumerMustStillConsumeAfterTheFaults(t *testing.T) {
	for _, givesUp := range []bool{false, true} {
		report, err := servicetest.Explore(only(faults.LoseCall), func(w *simtest.World) servicetest.Service {
			broker := simkafka.New(w, simkafka.Options{Topics: []string{topic}})
			worker := func(ctx context.Context, _ *simtest.Process) error {
				client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic))
				if err != nil {
					return err
				}
				defer client.Close()
				for ctx.Err() == nil {
					for _, r := range client.PollFetches(ctx).Records() {
						if _, err := http.Post("http://post.example/"+string(r.Value), "", nil); err != nil && givesUp {
							<-ctx.Done()
						}
					}
				}
				return nil
			}
			return servicetest.Service{
				Funcs: map[string]mainFunc{"worker": worker}, Recovery: 15 * time.Second, Hosts: []string{"post.example"},
				Requests: []servicetest.Request{broker.Request(simkafka.Record{Topic: topic, Value: "ship"})},
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		halts := func(f simtest.CrashFinding) bool { return f.Name == "worker takes no new work" }
		if slices.ContainsFunc(report.CrashTable.Findings, halts) != givesUp {
			t.Errorf("if it gives up is %t: %s", givesUp, report.CrashTable)
		}
	}
}
