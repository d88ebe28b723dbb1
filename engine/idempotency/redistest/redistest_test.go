package redistest_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisport/goredis"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redisstore"
	"github.com/fencepost-sim/fencepost/engine/idempotency/redistest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func memory(t *testing.T) *redistest.Memory {
	t.Helper()
	client := redistest.NewMemory()
	t.Cleanup(func() {
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	})
	return client
}

func TestMemoryPassesContract(t *testing.T) {
	idemtest.Contract(t, func(t *testing.T) idemtest.Subject {
		client := memory(t)
		store, err := redisstore.New(client, "svc", goredis.Options{CallTimeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		return idemtest.Subject{
			Store: store,
			Pass: func(d time.Duration) { // block on a list that stays empty
				if err := client.Do(t.Context(), "BLPOP", "nobody's", d.Seconds()).Err(); !errors.Is(err, redis.Nil) {
					t.Fatal(err)
				}
			},
			Foreign: func(count int) {
				pairs := make([]any, 0, 2*count)
				for i := range count {
					pairs = append(pairs, fmt.Sprintf("other:%d", i), "x")
				}
				if err := client.MSet(t.Context(), pairs...).Err(); err != nil {
					t.Fatal(err)
				}
			},
		}
	})
}

func TestMemoryKeysExpireOnSynctestClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := redistest.NewMemory()
		defer client.Close()
		if err := client.Set(t.Context(), "k", "v", time.Hour).Err(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour - time.Second)
		if got, err := client.Get(t.Context(), "k").Result(); err != nil || got != "v" {
			t.Errorf("before: %q, %v", got, err)
		}
		time.Sleep(time.Second)
		if err := client.Get(t.Context(), "k").Err(); !errors.Is(err, redis.Nil) {
			t.Errorf("after: %v", err)
		}
	})
}

func TestEachFailureBehavesAsDocumented(t *testing.T) {
	for failure, applied := range map[redistest.Failure]string{
		redistest.None: "1", redistest.Refuse: "", redistest.LoseRequest: "", redistest.LoseReply: "1",
	} {
		for name, increment := range map[string]func(c redis.Cmdable) error{
			"command":  func(c redis.Cmdable) error { return c.Incr(t.Context(), "n").Err() },
			"pipeline": func(c redis.Cmdable) error { return inPipeline(t, c.Pipelined) },
			"MULTI":    func(c redis.Cmdable) error { return inPipeline(t, c.TxPipelined) },
		} {
			t.Run(fmt.Sprint(name, failure), func(t *testing.T) {
				client, failing := memory(t), &redistest.Failing{}
				client.AddHook(failing)
				failing.Next("INCR", failure)
				err := increment(client)
				var network net.Error
				timeout := failure == redistest.LoseRequest || failure == redistest.LoseReply
				if (err != nil) != (failure != redistest.None) || timeout != (errors.As(err, &network) && network.Timeout()) ||
					(failure == redistest.Refuse) != errors.Is(err, syscall.ECONNREFUSED) {
					t.Errorf("the client got %v", err)
				}
				if got := client.Get(t.Context(), "n").Val(); got != applied || failing.Calls("incr") != 1 {
					t.Errorf("n is %q, want %q; %d calls", got, applied, failing.Calls("incr"))
				}
			})
		}
	}
}

// inPipeline returns the error of the command, which must be that of the pipeline.
func inPipeline(t *testing.T, pipelined func(context.Context, func(redis.Pipeliner) error) ([]redis.Cmder, error)) error {
	t.Helper()
	var command *redis.IntCmd
	_, err := pipelined(t.Context(), func(p redis.Pipeliner) error {
		command = p.Incr(t.Context(), "n")
		return nil
	})
	if fmt.Sprint(err) != fmt.Sprint(command.Err()) {
		t.Errorf("the pipeline says %v, and its command %v", err, command.Err())
	}
	return err
}

func TestGuardRunsNothingDuringOutageAndRecovers(t *testing.T) {
	client, failing, runs := memory(t), &redistest.Failing{}, 0
	client.AddHook(failing)
	guard, err := redisstore.Init(t.Context(), client, "svc", idempotency.Config{OnError: func(error) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer guard.Shutdown(context.Background())
	call := func() error {
		_, err := once.Webhook(t.Context(), guard, once.Delivery{Provider: "p", ID: "1"}, func(context.Context) error {
			runs++
			return nil
		})
		return err
	}
	failing.Always("", redistest.Refuse)
	if err := call(); !errors.Is(err, idempotency.ErrUnavailable) || runs != 0 {
		t.Errorf("without Redis: %v, %d runs", err, runs)
	}
	failing.Recover()
	for range 2 {
		if err := call(); err != nil || runs != 1 {
			t.Errorf("afterwards: %v, %d runs", err, runs)
		}
	}
}

// The server is held for longer than the default read timeout of go-redis, after which it resends.
func TestSlowServerGetsACommandOnce(t *testing.T) {
	t.Parallel()
	client := memory(t)
	if err := client.Ping(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	client.Server.Lock()
	time.AfterFunc(3500*time.Millisecond, client.Server.Unlock)
	if got, err := client.Incr(t.Context(), "n").Result(); got != 1 || err != nil {
		t.Errorf("got %d, %v", got, err)
	}
	if got := client.Get(t.Context(), "n").Val(); got != "1" {
		t.Errorf("n is %q, want 1", got)
	}
}

func TestContextDeadlineEndsABlockingCommand(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := memory(t).Do(ctx, "BLPOP", "empty", 30).Err(); !os.IsTimeout(err) {
		t.Errorf("got %v, want a timeout", err)
	}
}

func TestTimeoutsKeepTheirDefaultsInABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plain := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"}) // never dialed
		defer plain.Close()
		if got, want := memory(t).Options().ReadTimeout, plain.Options().ReadTimeout; got != want {
			t.Errorf("the read timeout is %v, want %v", got, want)
		}
	})
}
