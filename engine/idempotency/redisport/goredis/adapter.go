// Package goredis adapts a go-redis client for the guards. Most users need only its [Options]:
//
//	store, err := redisstore.New(client, "billing", goredis.Options{Replicas: 1})
package goredis

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
)

// Options configures the adapter. Every field has a default.
type Options struct {
	// CallTimeout limits each round trip, including the driver's retries. Default 2 s.
	CallTimeout time.Duration
	// Replicas makes every call wait, for up to CallTimeout/4, until this many replicas acknowledge
	// it (WAIT, in the same round trip). Losing a claim in a failover becomes unlikely, but not
	// impossible. Clusters do not support it. Default 0.
	Replicas int
}

// Adapter implements [redisport.Port] with a go-redis client.
type Adapter struct {
	client  redis.UniversalClient
	options Options
	scripts map[*redisport.Script]*redis.Script
}

var _ redisport.Port = (*Adapter)(nil)

// The kinds of client that are known to be safe. They are interfaces, so that a type that embeds a
// *redis.Client or a *redis.ClusterClient counts too.
type (
	serverClient interface {
		Options() *redis.Options
		Conn() *redis.Conn
	}
	clusterClient interface {
		Options() *redis.ClusterOptions
		ForEachMaster(ctx context.Context, visit func(context.Context, *redis.Client) error) error
	}
)

// New returns an adapter for client, which the caller must still close. The client must set
// ContextTimeoutEnabled, or a hung server could block a call beyond CallTimeout.
//
// It must be a *redis.Client or a *redis.ClusterClient, or embed one. With a Ring or a
// MultiDBClient, two processes can claim one key on different servers. An AutoPipeliner ignores
// deadlines: pass the client that it was made from.
func New(client redis.UniversalClient, options Options) (*Adapter, error) {
	if value := reflect.ValueOf(client); client == nil || value.Kind() == reflect.Pointer && value.IsNil() {
		return nil, &idempotency.ConfigurationError{Field: "client", Value: nil, Allowed: "a go-redis client"}
	}
	if options.CallTimeout == 0 {
		options.CallTimeout = 2 * time.Second
	}
	if options.CallTimeout < time.Millisecond || options.CallTimeout > time.Minute {
		return nil, &idempotency.ConfigurationError{Field: "Options.CallTimeout", Value: options.CallTimeout, Allowed: "1ms to 1m"}
	}
	var honorsDeadlines, cluster bool
	switch c := client.(type) {
	case serverClient:
		honorsDeadlines = c.Options().ContextTimeoutEnabled
	case clusterClient:
		honorsDeadlines, cluster = c.Options().ContextTimeoutEnabled, true
	default:
		return nil, &idempotency.ConfigurationError{
			Field: "client", Value: client,
			Allowed: "a *redis.Client or a *redis.ClusterClient: other clients may send one key to " +
				"different servers, or ignore deadlines",
		}
	}
	if !honorsDeadlines {
		return nil, &idempotency.ConfigurationError{Field: "ContextTimeoutEnabled of the go-redis client", Value: false, Allowed: "true"}
	}
	if maxReplicas := 16; options.Replicas < 0 || options.Replicas > maxReplicas || (cluster && options.Replicas > 0) {
		return nil, &idempotency.ConfigurationError{Field: "Options.Replicas", Value: options.Replicas, Allowed: "0 to 16, and 0 on a cluster"}
	}
	a := &Adapter{client: client, options: options, scripts: map[*redisport.Script]*redis.Script{}}
	for _, script := range redisport.Scripts {
		a.scripts[script] = redis.NewScript(script.Source)
	}
	return a, nil
}

// Run implements redisport.Port.
func (a *Adapter) Run(ctx context.Context, calls ...redisport.Call) ([]redisport.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, a.options.CallTimeout)
	defer cancel()
	commands, err := a.send(ctx, calls, redis.Scripter.EvalSha, (*redis.Script).Hash)
	if redis.HasErrorPrefix(err, "NOSCRIPT") { // the server restarted: resend with the script sources
		commands, err = a.send(ctx, calls, redis.Scripter.Eval, func(*redis.Script) string { return "" })
	}
	if err != nil {
		a.leaveReplica(ctx, calls[0].Key, err)
		return nil, err
	}
	replies := make([]redisport.Reply, len(calls))
	for i, command := range commands {
		replies[i], err = command.StringSlice()
		if err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// leaveReplica makes the client drop its connection to a server that a failover has made a replica.
// go-redis does that by itself after a READONLY error, but Redis 6.2 wraps that of a script in a
// general ERR. So this provokes a plain one, with a write that changes nothing.
func (a *Adapter) leaveReplica(ctx context.Context, key string, err error) {
	if strings.Contains(err.Error(), "-READONLY ") {
		_ = a.client.HDel(ctx, key, "no such field").Err() // the caller has the error that matters
	}
}

type evaluate func(c redis.Scripter, ctx context.Context, script string, keys []string, args ...any) *redis.Cmd

// send makes one round trip. Calls that fail with NOSCRIPT were not applied; resending the others
// is safe.
func (a *Adapter) send(ctx context.Context, calls []redisport.Call, eval evaluate, name func(*redis.Script) string) ([]*redis.Cmd, error) {
	one := func(c redis.Scripter, call redisport.Call) *redis.Cmd {
		script := name(a.scripts[call.Script])
		if script == "" {
			script = call.Script.Source
		}
		args := make([]any, len(call.Args))
		for i, arg := range call.Args {
			args[i] = arg
		}
		return eval(c, ctx, script, []string{call.Key}, args...)
	}
	if len(calls) == 1 && a.options.Replicas == 0 {
		command := one(a.client, calls[0])
		return []*redis.Cmd{command}, command.Err()
	}
	commands := make([]*redis.Cmd, len(calls))
	var confirmed *redis.Cmd
	_, err := a.client.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i, call := range calls {
			commands[i] = one(p, call)
		}
		if a.options.Replicas > 0 {
			confirmed = p.Do(ctx, "WAIT", a.options.Replicas, a.options.CallTimeout.Milliseconds()/4)
		}
		return nil
	})
	if err == nil && confirmed != nil {
		if count, countErr := confirmed.Int(); count < a.options.Replicas {
			err = errors.Join(redisport.ErrNotReplicated, countErr)
		}
	}
	return commands, err
}

// Check implements redisport.Port.
func (a *Adapter) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, a.options.CallTimeout)
	defer cancel()
	nodes, err := a.masters(ctx)
	if err != nil {
		return err
	}
	for _, node := range nodes {
		var info *redis.StringCmd
		_, err := node.client.Pipelined(ctx, func(p redis.Pipeliner) error {
			for _, script := range redisport.Scripts { // the cluster client's SCRIPT LOAD needs every replica
				p.ScriptLoad(ctx, script.Source)
			}
			info = p.Info(ctx, "memory")
			return nil
		})
		if err != nil {
			return err
		}
		if limit, policy := infoField(info.Val(), "maxmemory"), infoField(info.Val(), "maxmemory_policy"); limit != "0" &&
			policy != "noeviction" {
			return fmt.Errorf("%w; it is %s, with maxmemory %s", redisport.ErrEvicts, policy, limit)
		}
	}
	return nil
}

// infoField returns the value of a "name:value" line of INFO.
func infoField(info, name string) string {
	for line := range strings.Lines(info) {
		if value, found := strings.CutPrefix(line, name+":"); found {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
