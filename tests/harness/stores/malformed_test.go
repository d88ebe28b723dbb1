//go:build fencepost_integration

package stores

import (
	"context"
	"io"
	"net"
	"regexp"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// rawExchange is what a client sends on a new connection, and a pattern for all that it receives.
// The answers are those of PostgreSQL 15 and Redis 7.0 over TCP.
type rawExchange struct {
	sent, answer string
	staysOpen    bool
}

// checkExchanges makes all of them in one run, which none may end.
func checkExchanges(t *testing.T, address string, add func(*simtest.World), exchanges []rawExchange) {
	twins.NeedRuntime(t)
	simtest.Check(t, simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		add(w)
		finished := w.AtLeastOnce("every exchange is made", "all")
		w.Go("a", func(_ context.Context, p *simtest.Process) error {
			for _, e := range exchanges {
				conn := must(net.Dial("tcp", address))
				must(io.WriteString(conn, e.sent))
				conn.SetReadDeadline(time.Now().Add(time.Second))
				answer, err := io.ReadAll(conn)
				if !regexp.MustCompile(`(?s)^`+e.answer+`$`).Match(answer) || (err != nil) != e.staysOpen {
					t.Errorf("%#v: got %q, %v", e, answer, err)
				}
				conn.Close()
			}
			finished.Did(p, "all")
			return nil
		})
	})
}

func TestMalformedBytesEndOnlyTheirPostgresConnection(t *testing.T) {
	const (
		startup, ready = "\x00\x00\x00\x17\x00\x03\x00\x00user\x00postgres\x00\x00", ".*Z\x00\x00\x00\x05I"
		sync, http     = "S\x00\x00\x00\x04", "GET / HTTP/1.1\r\n\r\n"
	)
	server := twins.Postgres(t, simpostgres.Options{})
	checkExchanges(t, "postgres.invalid:5432", func(w *simtest.World) { server.In(w) }, []rawExchange{
		{"\x00\x00\x00\x0c\x04\xd2\x16\x2e\x00\x00\x00\x00", "", false}, // a cancel request without a key
		{"\x00\x00\x00\x04", "", false},
		{http, "", false},
		{"\x00\x00\x00\x09\x00\x04\x00\x00\x00", "E.*0A000.*protocol 4.0.*", false},
		{"\x00\x00\x00\x08\x00\x03\x00\x00", "E.*08P01.*layout.*", false},
		{startup + http, ready + "E.*08P01.*message type 71.*", false},
		{startup + "Q\x00\x00\x00\x01", ready, false},
		{startup + "S\x00\x01\x00\x00", ready, false},
		{startup + "P\x00\x00\x00\x05x" + sync, ready + "E.*08P01" + ready, true},
		{startup + "B\x00\x00\x00\x0e\x00\x00\x00\x00\x00\x01\xff\xff\xff\xfe" + sync, ready + "E.*26000" + ready, true},
		{startup + "Q\x00\x00\x00\x0dselect 1\x00", ready + ".*SELECT 1" + ready, true},
	})
}

func TestMalformedBytesEndOnlyTheirRedisConnection(t *testing.T) {
	const refused = "-ERR Protocol error: "
	checkExchanges(t, "cache:1", func(w *simtest.World) { simredis.New(w, simredis.Options{Addr: "cache:1"}) }, []rawExchange{
		{"*x\r\n", refused + "invalid multibulk length\r\n", false},
		{"*1\r\n:1\r\n", refused + `expected '\$', got ':'\r\n`, false},
		{"*1\r\n$-1\r\n", refused + "invalid bulk length\r\n", false},
		{"*1\r\n$999999999999\r\n", refused + "invalid bulk length\r\n", false},
		{"ECHO \"a\r\n", refused + "unbalanced quotes in request\r\n", false},
		{"POST / HTTP/1.1\r\n", "", false},
		{"*0\r\n*-1\r\n\r\nPING\r\n", `\+PONG\r\n`, true},
	})
}
