//go:build fencepost_integration

package stores

// A failover that leaves the open connections read-only.

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simpostgres"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
	"github.com/fencepost-sim/fencepost/tests/internal/storesuite"
)

// onPostgres returns a client of pgx. By default that keeps a connection which is read-only.
func onPostgres(server *simpostgres.Server, closesReaders bool) storesuite.Store {
	return storesuite.Store{In: func(w *simtest.World) storesuite.Connect {
		url := server.In(w).URL()
		return func(*simtest.Process) (storesuite.Client, error) {
			config, err := pgx.ParseConfig(url)
			if err != nil {
				return nil, err
			}
			staysOpen := config.OnPgError
			if closesReaders {
				config.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
					return err.Code != "25006" && err.Code != "0A000" && staysOpen(conn, err)
				}
			}
			return storesuite.SQL{DB: stdlib.OpenDB(*config)}, nil
		}
	}}
}

func TestReadOnlyFailoverOnPostgres(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: storesuite.Schema()})
	storesuite.RunReadOnly(t, onPostgres(server, false), onPostgres(server, true), "25006 cannot execute UPDATE in a read-only")
}

// lineClient is one of Redis. Like many pools, it closes its connection only after an error of the
// network.
type lineClient struct {
	storesuite.Client // the twins only write
	address           string
	mu                sync.Mutex
	conn              net.Conn
}

func (c *lineClient) Write(values ...storesuite.Value) error {
	reply, err := c.ask(fmt.Sprint("set ", values[0].Name, " ", values[0].Number))
	if err == nil && reply != "+OK" {
		return errors.New(reply)
	}
	return err
}

// ask takes arguments without spaces, and returns the first line of the reply.
func (c *lineClient) ask(command string) (reply string, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conn == nil {
		c.conn, err = net.Dial("tcp", c.address)
		if err != nil {
			return "", err
		}
	}
	words := strings.Fields(command)
	request := fmt.Sprintf("*%d\r\n", len(words))
	for _, word := range words {
		request += fmt.Sprintf("$%d\r\n%s\r\n", len(word), word)
	}
	_, err = io.WriteString(c.conn, request)
	if err == nil {
		reply, err = bufio.NewReader(c.conn).ReadString('\n')
	}
	if err != nil {
		c.conn.Close()
		c.conn = nil
	}
	return strings.TrimSpace(reply), err
}

const readOnlyReplica = "READONLY You can't write against a read only replica."

func TestReadOnlyFailoverOnRedis(t *testing.T) {
	twins.NeedRuntime(t)
	on := func(connect func(address string) storesuite.Client) storesuite.Store {
		return storesuite.Store{In: func(w *simtest.World) storesuite.Connect {
			address := simredis.New(w, simredis.Options{}).Addr()
			return func(*simtest.Process) (storesuite.Client, error) { return connect(address), nil }
		}}
	}
	keeps := on(func(address string) storesuite.Client { return &lineClient{address: address} })
	closes := on(func(address string) storesuite.Client {
		return redisNumbers{redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1})}
	})
	storesuite.RunReadOnly(t, keeps, closes, "READONLY You can't write")
}

// runAfterFailover runs a client once, with a failover at the first visit of a point.
func runAfterFailover(t *testing.T, point string, client func(*simtest.World) func(context.Context) error) {
	t.Helper()
	simtest.Check(t, simtest.Options{Plan: "read-only-failover process=client point=" + point}, func(w *simtest.World) {
		run := client(w)
		isDone := false
		var failure error
		w.Go("client", func(ctx context.Context, _ *simtest.Process) error {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			failure = run(ctx)
			isDone = true
			return nil
		})
		w.Until(func() bool { return isDone })
		w.Finally("the answers are those of a replica", func() error { return failure })
	})
}

// The replies begin as those of Redis 7.0 after REPLICAOF.
func TestDemotedRedisAnswersAsAReplica(t *testing.T) {
	server := twins.Redis(t, simredis.Options{})
	servers := map[string]func(*simtest.World) string{
		"embedded": func(w *simtest.World) string { return simredis.New(w, simredis.Options{}).Addr() },
		"real":     func(w *simtest.World) string { return server.In(w).Addr() },
	}
	dialogue := [][2]string{
		{"get a", "$-1"},
		{"set a 1", "-" + readOnlyReplica},
		{"publish news hello", ":0"},
		{"eval return(redis.call('exists','a')) 0", ":0"},
		{"eval redis.call('set','a',1) 0", "-" + readOnlyReplica + " script: 21ffb9a68e964367b3ff4cc01b4750347e7b098b"},
		{"multi", "+OK"},
		{"set a 1", "-" + readOnlyReplica},
		{"exec", "-EXECABORT Transaction discarded because of previous errors."},
	}
	for name, addressIn := range servers {
		t.Run(name, func(t *testing.T) {
			runAfterFailover(t, "redis.get", func(w *simtest.World) func(context.Context) error {
				address := addressIn(w)
				return func(context.Context) error {
					old := &lineClient{address: address}
					for _, turn := range dialogue {
						if got, err := old.ask(turn[0]); !strings.HasPrefix(got, turn[1]) {
							return fmt.Errorf("%s: got %q and the error %v, want %q", turn[0], got, err, turn[1])
						}
					}
					return (&lineClient{address: address}).Write(storesuite.Value{Name: "a", Number: 1})
				}
			})
		})
	}
}

func TestDemotedPostgresRefusesEveryWrite(t *testing.T) {
	server := twins.Postgres(t, simpostgres.Options{Schema: storesuite.Schema()})
	runAfterFailover(t, "postgres.select.head", func(w *simtest.World) func(context.Context) error {
		url := server.In(w).URL()
		return func(ctx context.Context) error {
			old, err := pgx.Connect(ctx, url)
			if err != nil {
				return err
			}
			// In the mode DescribeExec, the unnamed statement has to outlast a request.
			var setting string
			const read = "select current_setting('transaction_read_only') from head where id = $1"
			if err := old.QueryRow(ctx, read, pgx.QueryExecModeDescribeExec, 1).Scan(&setting); err != nil || setting != "on" {
				return fmt.Errorf("got the setting %q and the error %v, want on", setting, err)
			}
			// These are the answers of a standby of PostgreSQL 15.
			for begin, want := range map[string]string{
				"begin read write": "cannot set transaction read-write mode during recovery",
				"BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY": "cannot use serializable mode in a hot standby",
			} {
				_, err := old.Exec(ctx, begin)
				if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || refusal.Code != "0A000" || refusal.Message != want || old.PgConn().TxStatus() != 'I' {
					return fmt.Errorf("%s: got the error %v, want 0A000 and no transaction", begin, err)
				}
			}
			const write = "update head set n = $1"
			for _, first := range []string{"select 1", "reset all", "begin"} {
				if _, err := old.Exec(ctx, first); err != nil {
					return err
				}
				_, err := old.Exec(ctx, write, pgx.QueryExecModeDescribeExec, 1)
				if refusal, ok := errors.AsType[*pgconn.PgError](err); !ok || refusal.Code != "25006" {
					return fmt.Errorf("after %s: got the error %v, want 25006", first, err)
				}
			}
			fresh, err := sql.Open("pgx", url)
			if err == nil {
				_, err = fresh.Exec(write, 1)
			}
			return err
		}
	})
}
