package testserver

import (
	"context"
	"net"
	"os/exec"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// Redis starts a server with the extra args and no persistence, and returns its address.
func Redis(t testing.TB, args ...string) (address string) {
	t.Helper()
	program, port := find(t, "redis-server", "redis-server"), freePort(t)
	command := exec.Command(program, append([]string{
		"--port", port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", tempDir(t),
		"--hz", "500", // timeout checks per second; see WaitServerTime
	}, args...)...)
	run(t, command, "Ready to accept connections")
	return net.JoinHostPort("127.0.0.1", port)
}

// RedisClient returns a client that honors context deadlines, as the guards require. Its own
// timeout is long, since it would silently resend a command on a slow machine.
func RedisClient(t testing.TB, address string) *redis.Client {
	t.Helper()
	client := redis.NewClient(&redis.Options{
		Addr: address, ContextTimeoutEnabled: true, ReadTimeout: time.Minute,
	})
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// WaitServerTime returns once the server's own clock has advanced by span. It blocks in WAIT, for
// replicas that do not exist.
func WaitServerTime(t testing.TB, client *redis.Client, span time.Duration) {
	t.Helper()
	now := func() time.Time {
		at, err := client.Time(context.Background()).Result()
		if err != nil {
			t.Fatal(err)
		}
		return at
	}
	until := now().Add(span)
	for left := span; left > 0; left = until.Sub(now()) {
		if err := client.Wait(context.Background(), 100, max(left, time.Millisecond)).Err(); err != nil { // 0 blocks forever
			t.Fatal(err)
		}
	}
}
