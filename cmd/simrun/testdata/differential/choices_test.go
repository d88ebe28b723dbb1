// Package differential has ordinary tests on which go test and stress must agree. Each TestFlaky
// can fail on a real machine, each TestBroken always does, and no TestSound can.
package differential

// These tests have one goroutine, and depend on what else varies between runs.

import (
	"bytes"
	"context"
	cryptorand "crypto/rand"
	"io"
	"maps"
	"math/rand"
	"net"
	"slices"
	"testing"
	"time"
)

var stock = map[string]int{"apples": 1, "pears": 2}

func TestFlakyMapOrder(t *testing.T) {
	if names := slices.Collect(maps.Keys(stock)); names[0] != "apples" {
		t.Fatal("the order is", names)
	}
}

func TestFlakyTwoRanges(t *testing.T) {
	first := slices.Collect(maps.Keys(stock))
	second := slices.Collect(maps.Keys(stock))
	if !slices.Equal(first, second) {
		t.Fatal("the order has changed")
	}
}

func TestSoundMapOrder(t *testing.T) {
	if names := slices.Sorted(maps.Keys(stock)); names[0] != "apples" {
		t.Fatal("the order is", names)
	}
}

func TestFlakyRandomNames(t *testing.T) {
	if one, other := rand.Intn(8), rand.Intn(8); one == other {
		t.Fatal("two names collide")
	}
}

func TestSoundRandomNames(t *testing.T) {
	if names := rand.Perm(8); names[0] == names[1] {
		t.Fatal("two names collide")
	}
}

func TestFlakyToken(t *testing.T) {
	token := make([]byte, 32)
	_, _ = cryptorand.Read(token)
	if bytes.IndexByte(token, 0) >= 0 {
		t.Fatal("the token has a zero byte")
	}
}

func TestSoundToken(t *testing.T) {
	if bytes.IndexByte([]byte(cryptorand.Text()), 0) >= 0 {
		t.Fatal("the token has a zero byte")
	}
}

func TestFlakyClockSeed(t *testing.T) {
	dice := rand.New(rand.NewSource(time.Now().UnixNano()))
	if dice.Intn(6) == 0 {
		t.Fatal("it has rolled a one")
	}
}

func TestSoundFixedSeed(t *testing.T) {
	if one, other := rand.New(rand.NewSource(7)), rand.New(rand.NewSource(7)); one.Int() != other.Int() {
		t.Fatal("equal seeds give different numbers")
	}
}

func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func offer(ctx context.Context, queue chan int) bool {
	select {
	case queue <- 1:
		return true
	case <-ctx.Done():
		return false
	}
}

func TestFlakySelect(t *testing.T) {
	if offer(cancelled(), make(chan int, 1)) {
		t.Fatal("the cancellation was not noticed")
	}
}

func TestSoundSelect(t *testing.T) {
	if offer(cancelled(), make(chan int)) {
		t.Fatal("the cancellation was not noticed")
	}
}

func TestFlakySameSecond(t *testing.T) {
	if now := time.Now(); now.Unix() != now.Add(50*time.Millisecond).Unix() {
		t.Fatal("the events are in different buckets")
	}
}

func TestSoundSameSecond(t *testing.T) {
	if now := time.Now().Truncate(time.Second); now.Unix() != now.Add(50*time.Millisecond).Unix() {
		t.Fatal("the events are in different buckets")
	}
}

func TestFlakyNextMonth(t *testing.T) {
	if now := time.Now(); now.AddDate(0, 1, 0).Month() != now.Month()%12+1 {
		t.Fatal("a month is skipped")
	}
}

func TestSoundNextMonth(t *testing.T) {
	if now := time.Now(); now.AddDate(0, 1, 1-now.Day()).Month() != now.Month()%12+1 {
		t.Fatal("a month is skipped")
	}
}

const largeMessage = 256 << 10

// receiving returns a connection on which a large message arrives.
func receiving(t *testing.T) net.Conn {
	listener := listen(t, "127.0.0.1:0")
	client, err := net.Dial("tcp", listener.Addr().String())
	must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	server, err := listener.Accept()
	must(t, err)
	go func() {
		_, _ = server.Write(make([]byte, largeMessage)) // the client may hang up
		_ = server.Close()
	}()
	return client
}

func TestFlakyLargeRead(t *testing.T) {
	if n, _ := receiving(t).Read(make([]byte, largeMessage)); n != largeMessage {
		t.Fatal("the message is incomplete")
	}
}

func TestSoundLargeRead(t *testing.T) {
	if n, _ := io.ReadFull(receiving(t), make([]byte, largeMessage)); n != largeMessage {
		t.Fatal("the message is incomplete")
	}
}
