package messaging

// Flows by gRPC and by GraphQL, on the real servers of both.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/graph-gophers/graphql-go"
	"github.com/graph-gophers/graphql-go/relay"
	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/grpcflow"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// club has its members in one key. Unless it is fixed, two who join at once overwrite each other.
type club struct {
	db    *redis.Client
	fixed bool
}

func (c *club) Join(ctx context.Context, in struct{ Name string }) (string, error) {
	if c.fixed {
		return "", c.db.SAdd(ctx, "members", in.Name).Err()
	}
	members, err := c.db.SMembers(ctx, "members").Result()
	if err != nil {
		return "", err
	}
	const replace = "redis.call('DEL', KEYS[1]) return redis.call('SADD', KEYS[1], unpack(ARGV))"
	return "", c.db.Eval(ctx, replace, []string{"members"}, append(members, in.Name)).Err()
}

func (c *club) Count(ctx context.Context) (string, error) {
	count, err := c.db.SCard(ctx, "members").Result()
	return fmt.Sprint(count), err
}

// exploreClub takes a Service that lacks only its process.
func exploreClub(t *testing.T, options simtest.Options, fixed bool, serve func(*club) error, service servicetest.Service) *simtest.CrashTable {
	t.Helper()
	options.Isolate = false
	report, err := servicetest.Explore(options, func(w *simtest.World) servicetest.Service {
		addr := simredis.New(w, simredis.Options{}).Addr()
		s := service
		s.Recovery = 10 * time.Second
		s.Funcs = map[string]mainFunc{"api": func(ctx context.Context, _ *simtest.Process) error {
			go serve(&club{redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DisableIdentity: true}), fixed})
			<-ctx.Done()
			return nil
		}}
		return s
	})
	if err != nil {
		t.Fatal(err)
	}
	return report.CrashTable
}

// wantOnlyRace also shows that each error is retried, since the flow of the fixed club would fail.
func wantOnlyRace(t *testing.T, serve func(*club) error, service servicetest.Service, step string) {
	t.Helper()
	table := exploreClub(t, only(faults.Crash, faults.LoseCall, faults.Stall), true, serve, service)
	if len(table.Findings) > 0 || table.Cell("in api", "crash").Runs == 0 || strings.Contains(table.String(), "Count is accepted") {
		t.Error(table)
	}
	table = exploreClub(t, only(faults.Stall), false, serve, service)
	// A body in JSON also gets a derived rival, which the same finding names.
	if want := step + " races with another step of its route on redis:members"; len(table.Findings) != 1 || !strings.Contains(table.Findings[0].Name, want) {
		t.Errorf("want %q in the %s", want, table)
	}
}

func serveGRPC(c *club) error {
	listener, err := net.Listen("tcp", ":9090")
	if err != nil {
		return err
	}
	return grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		ctx := stream.Context()
		var text wrapperspb.StringValue
		err := stream.RecvMsg(&text)
		switch method, _ := grpc.Method(ctx); {
		case err != nil:
		case metadata.ValueFromIncomingContext(ctx, "token") == nil:
			err = status.Error(codes.Unauthenticated, "who’s there?")
		case strings.HasSuffix(method, "/Join"):
			text.Value, err = c.Join(ctx, struct{ Name string }{text.Value})
		default:
			text.Value, err = c.Count(ctx)
		}
		if err != nil {
			return err
		}
		stream.SetTrailer(metadata.Pairs("cost", "1"))
		return stream.SendMsg(&text)
	})).Serve(listener)
}

func flowByGRPC(ctx context.Context, _ *http.Client) error {
	conn, err := grpc.NewClient("api:9090", grpcflow.DialOptions(ctx)...)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var answer wrapperspb.StringValue
	var trailer metadata.MD
	invoke := func(method, name string) error {
		return conn.Invoke(ctx, "/club.v1.Club/"+method, wrapperspb.String(name), &answer, grpc.Trailer(&trailer))
	}
	if refusal := status.Convert(invoke("GetCount", "")); refusal.Code() != codes.Unauthenticated || refusal.Message() != "who’s there?" {
		return fmt.Errorf("without a token: %v", refusal)
	}
	ctx = metadata.AppendToOutgoingContext(ctx, "token", "7")
	err = errors.Join(invoke("Join", "ada"), invoke("Join", "bob"), invoke("GetCount", ""))
	if err != nil || answer.Value != "2" || !slices.Equal(trailer["cost"], []string{"1"}) {
		return fmt.Errorf("the count is %q, with %v: %w", answer.Value, trailer, err)
	}
	return nil
}

func TestCallsOfGRPCAreSteps(t *testing.T) {
	wantOnlyRace(t, serveGRPC, servicetest.Service{Flow: flowByGRPC}, "Club/Join")
}

// Closing an order between the two writes that open it would lose the closing. But no client has
// its number by then.
func TestCallOfGRPCWaitsForTheNumberThatItUses(t *testing.T) {
	serve := func(c *club) error {
		listener, err := net.Listen("tcp", ":9090")
		if err != nil {
			return err
		}
		return grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			ctx := stream.Context()
			if method, _ := grpc.Method(ctx); method == "/Orders/Open" {
				c.db.HSet(ctx, "order", "id", 7)
				c.db.HSet(ctx, "order", "status", "open")
			} else if c.db.Exists(ctx, "order").Val() == 1 {
				c.db.HSet(ctx, "order", "status", "closed", "paid", true)
			}
			return stream.SendMsg(wrapperspb.Int64(rand.Int64N(1 << 40)))
		})).Serve(listener)
	}
	flow := func(ctx context.Context, _ *http.Client) error {
		conn, err := grpc.NewClient("api:9090", grpcflow.DialOptions(ctx)...)
		if err != nil {
			return err
		}
		defer conn.Close()
		var id wrapperspb.Int64Value
		return errors.Join(conn.Invoke(ctx, "/Orders/Open", &id, &id), conn.Invoke(ctx, "/Orders/Close", &id, &id))
	}
	text := exploreClub(t, only(faults.Stall), true, serve, servicetest.Service{Flow: flow, SendsOnce: true}).String()
	if strings.Contains(text, "when: no fault") || !strings.Contains(text, "Orders/Open and Orders/Close") {
		t.Error(text)
	}
}

func TestPlainConnectionOfGRPCIsNamed(t *testing.T) {
	plain := func(context.Context, *http.Client) error { return flowByGRPC(context.Background(), nil) }
	if text := exploreClub(t, only(), true, serveGRPC, servicetest.Service{Flow: plain}).Summary(0); !strings.Contains(text, "use package grpcflow") {
		t.Error(text)
	}
}

func TestBidirectionalStreamIsRefusedByName(t *testing.T) {
	var refusal error
	exploreClub(t, simtest.Options{Plan: "scene in-order"}, true, serveGRPC, servicetest.Service{Flow: func(ctx context.Context, _ *http.Client) error {
		conn, err := grpc.NewClient("api:9090", grpcflow.DialOptions(ctx)...)
		if err != nil {
			return err
		}
		_, refusal = conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/Club/Chat")
		return conn.Close()
	}})
	if !strings.Contains(fmt.Sprint(refusal), "/Club/Chat cannot be a step") {
		t.Error(refusal)
	}
}

func serveGraphQL(c *club) error {
	schema := graphql.MustParseSchema(`type Query { count: String! } type Mutation { join(name: String!): String! }`, c)
	return http.ListenAndServe(":80", &relay.Handler{Schema: schema})
}

func flowByGraphQL(_ context.Context, client *http.Client) error {
	var answer struct{ Data struct{ Count string } }
	for _, query := range []string{`mutation { join(name: "ada") }`, `mutation { join(name: "bob") }`, `query Count { count }`} {
		response, err := client.Post("http://api/graphql", "application/json", strings.NewReader(fmt.Sprintf(`{"query": %q}`, query)))
		if err != nil {
			return err
		}
		if err := errors.Join(json.NewDecoder(response.Body).Decode(&answer), response.Body.Close()); err != nil {
			return err
		}
	}
	if answer.Data.Count != "2" {
		return fmt.Errorf("the count is %q", answer.Data.Count)
	}
	return nil
}

func TestOperationsOfGraphQLAreSteps(t *testing.T) {
	wantOnlyRace(t, serveGraphQL, servicetest.Service{Flow: flowByGraphQL}, "mutation join")
}
