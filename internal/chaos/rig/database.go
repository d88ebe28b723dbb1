package rig

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"

	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Database is the rig's direct connection to MongoDB, bypassing the proxies.
type Database struct {
	*mongo.Database
	uri *connstring.ConnString
	tls *tls.Config
	set string // replica set name; empty behind mongos

	others otherDatabases
}

// ErrDatabase is wrapped by errors about a MongoDB that cannot serve a run.
var ErrDatabase = errors.New("chaos: database")

// ErrInconclusive is wrapped by errors of runs that cannot be judged: a fault could not be
// injected, or the record is incomplete.
var ErrInconclusive = errors.New("inconclusive")

// Inconclusive wraps an error of the database that leaves a run without a verdict.
func Inconclusive(cause error) error {
	return fmt.Errorf("%w: %w: %w", ErrInconclusive, ErrDatabase, cause)
}

// databaseTimeout covers an election with MongoDB's default timeouts.
const databaseTimeout = 30 * time.Second

// connect connects to a replica set, or to the routers of a sharded cluster.
func connect(ctx context.Context, uri, name string) (*Database, error) {
	if err := redact.CheckMongoURI(uri); err != nil {
		return nil, fmt.Errorf("%w: the connection string: %w", ErrDatabase, err)
	}
	parsed, err := connstring.ParseAndValidate(uri)
	if err != nil {
		// The driver's error may quote a secret, so take the one for the redacted string.
		if _, err = connstring.ParseAndValidate(redact.URI(uri)); err == nil {
			err = errors.New("a password or secret option is malformed; percent-encode it")
		}
		return nil, fmt.Errorf("%w: the connection string: %w", ErrDatabase, err)
	}
	settings := options.Client().SetServerSelectionTimeout(databaseTimeout).ApplyURI(uri).
		SetWriteConcern(writeconcern.Majority())
	client, err := mongo.Connect(settings)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDatabase, err)
	}
	d := &Database{Database: client.Database(name), uri: parsed, tls: settings.TLSConfig}
	d.others.actual = map[string]string{}
	hello, err := d.hello(ctx)
	d.set = document.Text(hello, "setName")
	if err == nil && d.set == "" && document.Text(hello, "msg") != "isdbgrid" {
		err = errors.New("a standalone has no change streams; use a replica set or a sharded cluster")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%w: %w", ErrDatabase, err), client.Disconnect(ctx))
	}
	return d, nil
}

func (d *Database) hello(ctx context.Context) (hello bson.D, err error) {
	err = d.admin(ctx, bson.D{{Key: "hello", Value: 1}}).Decode(&hello)
	return hello, err
}

// admin runs a command on the primary; if there is none, it waits for one.
func (d *Database) admin(ctx context.Context, command bson.D) *mongo.SingleResult {
	return d.Client().Database("admin").RunCommand(ctx, command, options.RunCmd().SetReadPreference(readpref.Primary()))
}

func (d *Database) isRouter() bool { return d.set == "" }

func isWritable(hello bson.D) bool {
	return document.Get(hello, "isWritablePrimary") == true || document.Get(hello, "ismaster") == true
}

// dial connects to the primary, or to the first router that is up: cursors belong to one router.
func (d *Database) dial(ctx context.Context) (conn net.Conn, err error) {
	if d.uri.DirectConnection || d.isRouter() {
		for _, address := range d.uri.Hosts {
			if conn, err = d.dialAddress(ctx, address); err == nil {
				break
			}
		}
		return conn, err
	}
	hello, err := d.hello(ctx)
	if err != nil {
		return nil, err
	}
	return d.dialAddress(ctx, cmp.Or(document.Text(hello, "primary"), document.Text(hello, "me")))
}

func (d *Database) dialAddress(ctx context.Context, address string) (net.Conn, error) {
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(address, "27017")
	}
	if d.tls != nil {
		return (&tls.Dialer{Config: d.tls}).DialContext(ctx, "tcp", address)
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// serverOnlyOptions are prefixes of connection string options that do not apply to a proxy.
var serverOnlyOptions = []string{"tls", "ssl", "srv", "replicaset", "directconnection", "loadbalanced", "compressors", "zlib"}

// proxyURI returns the connection string for a proxy, which poses as a single-member replica set.
func (d *Database) proxyURI(proxy string) string {
	_, rest, _ := strings.Cut(d.uri.Original, "://")
	rest, query, _ := strings.Cut(rest, "?")
	credentials := ""
	if at := strings.LastIndex(rest, "@"); at >= 0 {
		credentials = rest[:at+1]
	}
	var settings []string
	if !d.isRouter() {
		settings = append(settings, "replicaSet="+d.set)
	}
	if d.uri.Username != "" && d.uri.AuthSource != "" {
		settings = append(settings, "authSource="+d.uri.AuthSource) // the default is the database
	}
	for setting := range strings.SplitSeq(query, "&") {
		if !isServerOnlyOption(setting) {
			settings = append(settings, setting)
		}
	}
	return "mongodb://" + credentials + proxy + "/" + d.Name() + "?" + strings.Join(settings, "&")
}

func isServerOnlyOption(setting string) bool {
	setting = strings.ToLower(setting)
	for _, prefix := range append(serverOnlyOptions, "authsource") {
		if setting == "" || strings.HasPrefix(setting, prefix) {
			return true
		}
	}
	return false
}

// drop removes the run's databases.
func (d *Database) drop(ctx context.Context) error {
	if err := d.awaitPrimary(ctx); err != nil {
		return err
	}
	err := dropDatabase(ctx, d.Database)
	for _, actual := range d.writable() {
		err = cmp.Or(err, dropDatabase(ctx, d.Client().Database(actual)))
	}
	return err
}

// dropDatabase drops all collections instead if the user only has the role readWrite.
func dropDatabase(ctx context.Context, db *mongo.Database) error {
	if err := db.Drop(ctx); !hasCode(err, codeUnauthorized) {
		return err
	}
	names, err := db.ListCollectionNames(ctx, bson.D{})
	for _, name := range names {
		err = cmp.Or(err, db.Collection(name).Drop(ctx))
	}
	return err
}

const codeUnauthorized = 13

func hasCode(err error, codes ...int64) bool {
	refused, ok := errors.AsType[mongo.CommandError](err)
	return ok && slices.Contains(codes, int64(refused.Code))
}

// clockSkew returns how far the database's clock is ahead of ours, or 0 if that is within the
// measurement error.
func (d *Database) clockSkew(ctx context.Context) (time.Duration, error) {
	sent := time.Now()
	hello, err := d.hello(ctx)
	if err != nil {
		return 0, err
	}
	received := time.Now()
	serverTime, _ := document.Get(hello, "localTime").(bson.DateTime)
	midpoint := sent.Add(received.Sub(sent) / 2)
	if skew := serverTime.Time().Sub(midpoint); skew.Abs() > received.Sub(sent)+clockTolerance {
		return skew.Truncate(time.Millisecond), nil
	}
	return 0, nil
}

// clockTolerance is how much two readings of the same clock may differ.
const clockTolerance = 5 * time.Millisecond
