package messaging

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/documented"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simkafka"
	"github.com/fencepost-sim/fencepost/simtest/simsmtp"
)

var recovers = servicetest.Claims{Recovery: 45 * time.Second}

func ship(id string) {
	for ; ; time.Sleep(time.Second) {
		if r, err := http.Post("http://post.example/"+id, "", nil); err == nil && r.StatusCode == http.StatusOK {
			return
		}
	}
}

func commitsFirst(id string, commit func()) {
	commit()
	ship(id)
}

func commitsLast(id string, commit func()) {
	ship(id)
	commit()
}

func consumer(c client, handle handler) func(*simtest.World) servicetest.Endpoint {
	return func(w *simtest.World) servicetest.Endpoint {
		broker := simkafka.New(w, simkafka.Options{Topics: []string{topic}})
		return servicetest.Endpoint{
			Run: func(ctx context.Context, _ *simtest.Process) error { return c.consume(ctx, handle) },
			Send: func(_ context.Context, _ *simtest.Process, _, id string) error {
				broker.Produce(simkafka.Record{Topic: topic, Value: id})
				return nil
			},
			Host: "post.example",
		}
	}
}

func TestAConsumerThatCommitsFirstLosesItsEffect(t *testing.T) {
	for _, c := range clients {
		t.Run(c.name, func(t *testing.T) {
			open := consumer(c, commitsFirst)
			report, err := servicetest.ExploreEndpoint(only(faults.Crash), recovers, open)
			if err != nil {
				t.Fatal(err)
			}
			cell := report.CrashTable.Cell("before the effect", "crash")
			if cell.Outcome != "lost" {
				t.Fatalf("want a loss in the %s", report.CrashTable)
			}
			replay := simtest.Options{Plan: cell.Plan, Isolate: true}
			mustReplay(t, replay, open)
			r := &recorder{TB: t}
			servicetest.CheckEndpoint(r, replay, recovers, open)
			window := "… stops between\n…OffsetCommit parcels/0 at 1 of group post done\n…tables_test.go:… POST post.example/… never sent" +
				"\nOffsetFetch → parcels/0 at 1…"
			documented.Block{Page: t.Name(), Text: window}.ExpectIn(t, r.text.String())
		})
	}
}

func mustReplay(t *testing.T, options simtest.Options, open func(*simtest.World) servicetest.Endpoint) {
	t.Helper()
	var first *simtest.Journal
	for i := range 20 {
		report, err := servicetest.ExploreEndpoint(options, recovers, open)
		if err != nil || len(report.Failures) == 0 {
			t.Fatalf("replay %d does not fail: %v", i, err)
		}
		if first == nil {
			first = report.Journal
		}
		if report.Journal.Hash() != first.Hash() {
			t.Fatalf("replay %d differs", i)
		}
	}
}

func TestAConsumerThatCommitsLastPasses(t *testing.T) {
	options := only(faults.Crash, faults.Freeze)
	if long.Asked() {
		options = tableOnly
	}
	for _, c := range clients {
		t.Run(c.name, func(t *testing.T) { servicetest.CheckEndpoint(t, options, recovers, consumer(c, commitsLast)) })
	}
}

// notifier turns a record into a mail and another record.
func notifier(handle handler) func(*simtest.World) servicetest.Service {
	return func(w *simtest.World) servicetest.Service {
		broker := simkafka.New(w, simkafka.Options{Topics: []string{topic}})
		simsmtp.New(w, simsmtp.Options{Addr: mailAddress})
		run := func(ctx context.Context, _ *simtest.Process) error { return consumeByFranz(ctx, handle) }
		return servicetest.Service{
			Funcs:     map[string]mainFunc{"worker": run},
			Requests:  []servicetest.Request{broker.Request(simkafka.Record{Topic: topic, Value: "7"})},
			SendsOnce: true,
			Recovery:  20 * time.Second,
		}
	}
}

func TestRecordsAndMailsArePartOfAnOutcome(t *testing.T) {
	const mail = "MAIL mail.example/Parcel_*_is_sent"
	open := notifier(func(id string, commit func()) {
		sendMail("Subject: Parcel, " + id + " is sent\r\n\r\nat " + time.Now().String())
		commit()
		produceByFranz(context.Background(), "sent", id, time.Now().String())
	})
	report, err := servicetest.Explore(only(faults.Crash), open)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, ending := range report.CrashTable.Endings {
		got = append(got, ending.Line)
	}
	slices.Sort(got)
	want := []string{
		mail + " is missing when: failed call to smtp",
		mail + " is repeated when: crash",
		"kafka:sent lacks its record when: crash",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q in the %s", got, want, report.CrashTable)
	}
	for _, harmless := range []servicetest.Service{
		{Approved: []string{"kafka:sent lacks its record"}, Ignore: []string{mail}},
		{Approved: []string{mail + " is missing", mail + " is repeated"}, Ignore: []string{"kafka:sent"}},
	} {
		servicetest.Check(t, only(faults.Crash), func(w *simtest.World) servicetest.Service {
			service := open(w)
			service.Approved, service.Ignore = harmless.Approved, harmless.Ignore
			return service
		})
	}
}

func TestARecoveryBelowTheSessionTimeoutGetsAWarning(t *testing.T) {
	warningAt := func(recovery time.Duration) string {
		report, err := servicetest.Explore(only(), func(w *simtest.World) servicetest.Service {
			service := notifier(commitsLast)(w)
			service.Hosts = []string{"post.example"}
			service.Recovery = recovery
			return service
		})
		if err != nil {
			t.Fatal(err)
		}
		return report.Warning
	}
	const want = "Service.Recovery is 6s, but the session timeout of the consumer group post is 10s"
	if got := warningAt(6 * time.Second); !strings.Contains(got, want) {
		t.Errorf("got the warning %q, want %q", got, want)
	}
	if got := warningAt(session); strings.Contains(got, "session timeout") {
		t.Errorf("a Recovery that is long enough gets the warning %q", got)
	}
}

// billing returns the table of a consumer that bills 30 EUR, and another amount for a repeat.
func billing(t *testing.T, bill func(amount int), again int) string {
	t.Helper()
	report, err := servicetest.Explore(only(), func(w *simtest.World) servicetest.Service {
		amount := 30
		service := notifier(func(_ string, commit func()) {
			bill(amount)
			commit()
			amount = again
		})(w)
		service.SendsOnce = false
		return service
	})
	if err != nil {
		t.Fatal(err)
	}
	return report.CrashTable.String()
}

func TestAnAmountBesideATokenInAMailIsCompared(t *testing.T) {
	mail := func(amount int) {
		sendMail(fmt.Sprintf("Subject: Receipt\r\n\r\nYou have paid %d EUR. See https://shop.example/r/%s", amount, rand.Text()))
	}
	const wrong = `NOT APPROVED: MAIL mail.example/Receipt has another call
		… body "You have paid 0 EUR. See https://shop.example/r/‹id›…`
	documented.Block{Page: t.Name(), Text: wrong}.ExpectIn(t, billing(t, mail, 0))
	const same = "NOT APPROVED: MAIL mail.example/Receipt is repeated"
	documented.Block{Page: t.Name(), Text: same}.ExpectIn(t, billing(t, mail, 30))
}

func TestAProtobufRecordWithATimeIsCompared(t *testing.T) {
	// The record has the amount in field 1, and a google.protobuf.Timestamp in field 2.
	record := func(amount int) {
		timestamp := binary.AppendUvarint([]byte{1 << 3}, uint64(time.Now().Unix()))
		message := append([]byte{1 << 3, byte(amount), 2<<3 | 2, byte(len(timestamp))}, timestamp...)
		produceByFranz(context.Background(), "billed", "7", string(message))
	}
	const wrong = `times, …: kafka:billed.value.2.1
		NOT APPROVED: kafka:billed has another record
		+ kafka:billed: value.1 20`
	documented.Block{Page: t.Name(), Text: wrong}.ExpectIn(t, billing(t, record, 20))
	const same = "NOT APPROVED: kafka:billed repeats its record"
	documented.Block{Page: t.Name(), Text: same}.ExpectIn(t, billing(t, record, 30))
}

func TestTheWindowOfARecordThatIsRepeatedOrLost(t *testing.T) {
	documented.Verbose(t, true) // or the repeat would get no block
	r := &recorder{TB: t}
	servicetest.Check(r, only(faults.LoseCall), func(w *simtest.World) servicetest.Service {
		service := notifier(func(id string, commit func()) {
			produceByKafkaGo(context.Background(), "sent", "", id)
			commit()
		})(w)
		consume := service.Funcs["worker"]
		service.Funcs["worker"] = func(ctx context.Context, p *simtest.Process) error {
			ship("started") // which is in no window
			return consume(ctx, p)
		}
		service.Hosts = []string{"post.example"}
		service.SendsOnce = false
		return service
	})
	const want = `Produce sent/0 … fails: the request was lost
		harm kafka:sent lacks its record
		Produce sent/0 … done
		Produce sent/0 … sent again
		harm kafka:sent repeats its record`
	documented.Block{Page: t.Name(), Text: want}.ExpectIn(t, r.text.String())
	if regexp.MustCompile(`started +done`).MatchString(r.text.String()) {
		t.Errorf("a window begins at the start-up:\n%s", &r.text)
	}
}

func TestACommitInTheMiddleOfABatch(t *testing.T) {
	for _, faulty := range []bool{true, false} {
		consume := func(ctx context.Context, _ *simtest.Process) error {
			client, _ := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group),
				kgo.DisableAutoCommit(), kgo.SessionTimeout(session))
			for ctx.Err() == nil {
				for _, record := range client.PollFetches(ctx).Records() {
					ship(string(record.Value))
					if faulty {
						client.CommitUncommittedOffsets(ctx)
					} else {
						client.CommitRecords(ctx, record)
					}
				}
			}
			return nil
		}
		report, err := servicetest.Explore(only(faults.Crash), func(w *simtest.World) servicetest.Service {
			broker := simkafka.New(w, simkafka.Options{Topics: []string{topic}})
			service := servicetest.Service{Funcs: map[string]mainFunc{"worker": consume}, Hosts: []string{"post.example"}}
			service.SendsOnce = true
			service.Recovery = 2 * session
			for _, value := range []string{"first", "second"} {
				service.Requests = append(service.Requests, broker.Request(simkafka.Record{Topic: topic, Value: value}))
			}
			return service
		})
		if err != nil {
			t.Fatal(err)
		}
		isLoss := func(e simtest.CrashEnding) bool { return strings.Contains(e.Difference, "is missing") }
		if slices.ContainsFunc(report.CrashTable.Endings, isLoss) != faulty {
			t.Errorf("faulty is %t in the %s", faulty, report.CrashTable)
		}
	}
}

func mailer(reportsErrors bool) func(*simtest.World) servicetest.Endpoint {
	serve := func(w http.ResponseWriter, r *http.Request) {
		if err := sendMail(r.URL.Path); err != nil && reportsErrors {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}
	return func(w *simtest.World) servicetest.Endpoint {
		return servicetest.Endpoint{
			Handler: func(context.Context, *simtest.Process) (http.Handler, error) { return http.HandlerFunc(serve), nil },
			Request: func(id string) *http.Request { return httptest.NewRequest("POST", "/"+id, nil) },
			Host:    simsmtp.New(w, simsmtp.Options{Addr: mailAddress}).Host(),
		}
	}
}

func TestAMailIsTheEffectOfAnEndpoint(t *testing.T) {
	options, claims := simtest.Options{Runs: simtest.NoRuns}, servicetest.Claims{Recovery: 10 * time.Second}
	correct, err := servicetest.ExploreEndpoint(options, claims, mailer(true))
	if err != nil {
		t.Fatal(err)
	}
	if len(correct.Failures) > 0 || correct.CrashTable.Cell("at the effect", "lost reply").Outcome != "twice" {
		t.Errorf("want no failure, and a repeat after a lost reply, in the %s", correct.CrashTable)
	}
	faulty, err := servicetest.ExploreEndpoint(options, claims, mailer(false))
	if err != nil {
		t.Fatal(err)
	}
	table := faulty.CrashTable
	if table.Cell("after a failure", "no fault").Outcome != "lost" || table.Cell("at the effect", "lost request").Outcome != "lost" {
		t.Errorf("want a declined and a lost mail in the %s", table)
	}
}
