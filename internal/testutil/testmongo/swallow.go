package testmongo

import (
	"bytes"
	"context"
	"net"
	"testing"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
)

// Swallowing is like Database, but the named commands never reach the server, as behind a stuck
// proxy. Its client has no timeout.
func Swallowing(t *testing.T, uri string, commands ...string) *mongo.Database {
	t.Helper()
	client, err := mongo.Connect(options.Client().ApplyURI(uri).SetDialer(swallowingDialer(commands)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Disconnect(context.Background()) })
	return client.Database(Database(t, uri).Name())
}

type swallowingDialer []string

func (d swallowingDialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return swallowingConn{conn, d}, nil
}

type swallowingConn struct {
	net.Conn
	commands []string
}

func (c swallowingConn) Write(request []byte) (int, error) {
	for _, command := range c.commands {
		if bytes.Contains(request, []byte(command)) {
			return len(request), nil
		}
	}
	return c.Conn.Write(request)
}
