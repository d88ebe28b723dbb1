package messaging

// Flows through the real clients of Connect and of genqlient.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"
	genqlient "github.com/Khan/genqlient/graphql"
	"github.com/graph-gophers/graphql-go"
	"github.com/graph-gophers/graphql-go/relay"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

type word = wrapperspb.StringValue

var connectProtocols = map[string]connect.ClientOption{
	"Connect": connect.WithSendGzip(), "JSON": connect.WithProtoJSON(), "gRPC": connect.WithGRPC(), "gRPC-Web": connect.WithGRPCWeb(),
}

// serveConnect answers each error with Canceled, as a server does in its shutdown.
func serveConnect(methods map[string]func(context.Context, string) (string, error)) error {
	mux := http.NewServeMux()
	for name, method := range methods {
		path := "/club.v1.Club/" + name
		mux.Handle(path, connect.NewUnaryHandlerSimple(path, func(ctx context.Context, in *word) (*word, error) {
			out, err := method(ctx, in.Value)
			if err != nil {
				return nil, connect.NewError(connect.CodeCanceled, err)
			}
			return wrapperspb.String(out), nil
		}))
	}
	return http.ListenAndServe(":80", mux)
}

func callConnect(ctx context.Context, client *http.Client, protocol connect.ClientOption, method, in string) (string, error) {
	out, err := connect.NewClient[word, word](client, "http://api/club.v1.Club/"+method, protocol).CallUnary(ctx, connect.NewRequest(wrapperspb.String(in)))
	if err != nil {
		return "", err
	}
	return out.Msg.Value, nil
}

func serveClubByConnect(c *club) error {
	return serveConnect(map[string]func(context.Context, string) (string, error){
		"Join": func(ctx context.Context, name string) (string, error) {
			return c.Join(ctx, struct{ Name string }{name})
		},
		"GetCount": func(ctx context.Context, _ string) (string, error) { return c.Count(ctx) },
	})
}

func flowByConnect(protocol connect.ClientOption) func(context.Context, *http.Client) error {
	return func(ctx context.Context, client *http.Client) error {
		for _, name := range []string{"ada", "bob"} {
			if _, err := callConnect(ctx, client, protocol, "Join", name); err != nil {
				return err
			}
		}
		if count, err := callConnect(ctx, client, protocol, "GetCount", ""); count != "2" {
			return fmt.Errorf("the count is %q: %w", count, err)
		}
		return nil
	}
}

func TestCallsOfConnectAreSteps(t *testing.T) {
	for name, protocol := range connectProtocols {
		t.Run(name, func(t *testing.T) {
			wantOnlyRace(t, serveClubByConnect, servicetest.Service{Flow: flowByConnect(protocol)}, "Club/Join")
		})
	}
}

func TestCallOfConnectWaitsForTheCompressedIDThatItUses(t *testing.T) {
	serve := func(c *club) error {
		return serveConnect(map[string]func(context.Context, string) (string, error){
			"Open": func(ctx context.Context, _ string) (string, error) {
				c.db.HSet(ctx, "order", "id", 7)
				id := strings.Repeat(rand.Text(), 10) // long enough to be compressed
				return id, c.db.HSet(ctx, "order", "status", "open").Err()
			},
			"Close": func(ctx context.Context, _ string) (string, error) {
				if c.db.Exists(ctx, "order").Val() == 1 {
					c.db.HSet(ctx, "order", "status", "closed", "paid", true)
				}
				return "", nil
			},
		})
	}
	for name, protocol := range connectProtocols {
		flow := func(ctx context.Context, client *http.Client) error {
			opened, err := callConnect(ctx, client, protocol, "Open", "")
			if err == nil {
				_, err = callConnect(ctx, client, protocol, "Close", opened)
			}
			return err
		}
		text := exploreClub(t, only(faults.Stall), true, serve, servicetest.Service{Flow: flow, SendsOnce: true}).String()
		if strings.Contains(text, "when: no fault") || !strings.Contains(text, "Club/Open and Club/Close") {
			t.Error(name, text)
		}
	}
}

func TestErrorAtTheEndOfAStreamIsRetried(t *testing.T) {
	const path = "/club.v1.Club/Join"
	serve := func(c *club) error {
		return http.ListenAndServe(":80", connect.NewServerStreamHandlerSimple(path, func(ctx context.Context, in *word, out *connect.ServerStream[word]) error {
			return errors.Join(out.Send(in), c.db.SAdd(ctx, "members", in.Value).Err())
		}))
	}
	for name, protocol := range connectProtocols {
		flow := func(ctx context.Context, client *http.Client) error {
			stream, err := connect.NewClient[word, word](client, "http://api"+path, protocol).CallServerStream(ctx, connect.NewRequest(wrapperspb.String("ada")))
			if err != nil {
				return err
			}
			for stream.Receive() {
			}
			return errors.Join(stream.Err(), stream.Close())
		}
		table := exploreClub(t, only(faults.LoseCall), true, serve, servicetest.Service{Flow: flow})
		if len(table.Findings) > 0 || table.Cell("in api", "lost request").Runs == 0 {
			t.Error(name, table)
		}
	}
}

// nested has resolvers that may fail after the mutation has succeeded.
type nested struct {
	club *club
	// count is that of the members right after the mutation.
	count string
}

func (n *nested) Join(ctx context.Context, in struct{ Name string }) (*nested, error) {
	if !n.club.fixed {
		_, err := n.club.Join(ctx, in)
		count, countErr := n.club.Count(ctx)
		return &nested{n.club, count}, errors.Join(err, countErr)
	}
	const join = "redis.call('SADD', KEYS[1], ARGV[1]) return tostring(redis.call('SCARD', KEYS[1]))"
	count, err := n.club.db.Eval(ctx, join, []string{"members"}, in.Name).Text()
	return &nested{n.club, count}, err
}

func (n *nested) Count(ctx context.Context) (*string, error) {
	return &n.count, n.club.db.Exists(ctx, "members").Err()
}

func (*nested) Fee() (*string, error) { return nil, errors.New("only for the treasurer") }

func TestPartialDataIsRetriedUnlessItIsUsual(t *testing.T) {
	serve := func(c *club) error {
		schema := graphql.MustParseSchema(`type Query { count: String, fee: String } type Mutation { join(name: String!): Query! }`, &nested{club: c})
		return http.ListenAndServe(":80", &relay.Handler{Schema: schema})
	}
	flow := func(ctx context.Context, client *http.Client) error {
		var data struct{ Join struct{ Count string } }
		join := func(rest string) error {
			request := &genqlient.Request{OpName: "Join", Query: "mutation Join { join" + rest + "}"}
			return genqlient.NewClient("http://api/graphql", client).MakeRequest(ctx, request, &genqlient.Response{Data: &data})
		}
		if err := join(`(name: "ada") { count }`); err != nil {
			return err
		}
		if err := join(`(name: "bob") { count fee }`); err == nil || data.Join.Count != "2" {
			return fmt.Errorf("the count is %q: %w", data.Join.Count, err)
		}
		return nil
	}
	service := servicetest.Service{Flow: flow}
	wantOnlyRace(t, serve, service, "mutation Join")
	if text := exploreClub(t, only(), true, serve, service).String(); !strings.Contains(text, "mutation Join(2) is accepted") {
		t.Error(text)
	}
}
