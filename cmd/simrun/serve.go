package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/dumps"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/chaos/builtin"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

type serveOptions struct {
	host, name string
	port       int
	members    int
	standalone bool
	version    mongosim.Version
	seed       uint64
	faults     []wire.Fault
	load, dump string // folders

	listen, release, plan string // as given
	child                 bool
}

func (o *serveOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Serve the MongoDB model to any driver",
		Long: `A fault plan has one fault a line (see docs/faults.md):
  lose-request command=update occurrence=2
  lose-reply command=insert collection=orders count=3
  refuse command=find code=13 after=5s for=10s
  stepdown after=1m for=2s
  drop-notifications collection=orders count=all

Its further keys are:
  command=any   every command except the driver's monitoring and cleanup
  collection    only this collection
  count         consecutive commands, or all (default 1)
  after, for    a time window from the start; stepdown lasts 5s by default
  code          the error of refuse (default 13, Unauthorized)

A fault that never fires is listed on exit. --dump removes dropped collections
from its folder.`,
		Example: `  simrun serve --members 3 --faults plan.txt
  simrun serve --load dump --dump dump`,
		Args:    noArguments,
		PreRunE: o.check,
		RunE:    o.run,
	}
	o.define(flagSet{cmd})
	return cmd
}

// modelCommand is serve as a child of chaos.
func modelCommand() *cobra.Command {
	cmd := (&serveOptions{child: true}).command()
	cmd.Use = "model"
	cmd.Hidden = true
	return cmd
}

func (o *serveOptions) run(cmd *cobra.Command, _ []string) error {
	ctx, stop := untilStopped(cmd.Context())
	defer stop()
	if o.child {
		builtin.EndWithParent()
	}
	out, stderr := cmd.OutOrStdout(), cmd.ErrOrStderr()
	server := wire.NewServer(wire.Options{
		Model: o.model(), Report: func(err error) { fmt.Fprintf(stderr, "simrun: %v\n", err) },
		Faults: o.faults, Struck: func(fault wire.Fault, command string) {
			fmt.Fprintf(stderr, "simrun: fault %s %s\n", fault.Kind, command)
		},
	})
	defer server.Close()
	if o.load != "" {
		if err := dumps.Load(server, o.load); err != nil {
			return fmt.Errorf("serve: --load: %w", err)
		}
	}
	listeners, err := o.openListeners(ctx)
	if err != nil {
		return err
	}
	if ip := net.ParseIP(o.host); o.host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		fmt.Fprintf(stderr,
			"simrun: %s can be reached from other machines, by anybody: there are no passwords and no encryption\n",
			listeners[0].Addr())
	}
	fmt.Fprintf(out, "serving the MongoDB model on %s\n", o.connectionString(listeners))
	err = server.Serve(ctx, listeners...)
	for _, fault := range server.Unstruck() {
		fmt.Fprintf(stderr, "simrun: fault not triggered: %v\n", fault)
	}
	if o.dump != "" && err == nil {
		server.Close() // the dump must include every acknowledged write
		err = dumps.Write(server, o.dump)
	}
	return err
}

func (o *serveOptions) define(f flagSet) {
	o.listen, o.name = "127.0.0.1:27027", "rs0"
	f.text(&o.listen, "listen", "HOST:PORT", "address; port 0 picks a free one")
	f.text(&o.name, "replica-set", "NAME", "name of the replica set")
	f.Flags().IntVar(&o.members, "members", 1, "`N` members, 1 to 7, on consecutive ports")
	f.toggle(&o.standalone, "standalone", "no replica set, transactions or change streams")
	f.text(&o.release, "version", "X.Y", "behave as MongoDB 4.4, 5.0, 6.0, 7.0 or 8.0 (default)")
	f.seed(&o.seed, "random seed for unspecified orders (default: insertion order)")
	f.text(&o.plan, "faults", "FILE", "fault plan")
	f.text(&o.load, "load", "DIR", "load a mongodump at the start")
	f.text(&o.dump, "dump", "DIR", "write a mongodump at the end")
}

func (o *serveOptions) check(cmd *cobra.Command, _ []string) (err error) {
	if o.faults, err = readFaults(o.plan); err != nil {
		return fmt.Errorf("serve: --faults: %w", err)
	}
	if o.version, err = mongosim.ParseVersion(o.release); err != nil {
		return fmt.Errorf("serve: --version: %w", err)
	}
	host, port, err := net.SplitHostPort(o.listen)
	if err == nil {
		o.host = host
		o.port, err = strconv.Atoi(port)
	}
	if err != nil {
		return fmt.Errorf("--listen %q is not HOST:PORT: %w", o.listen, err)
	}
	return o.checkTopology(cmd.Flags().Changed("replica-set"))
}

// setName matches the replica set names that need no escaping in a connection string.
var setName = regexp.MustCompile(`^[A-Za-z0-9._-]+$`)

// checkTopology rejects conflicting options. named is true if --replica-set was given.
func (o *serveOptions) checkTopology(named bool) error {
	highest := 65535 - (o.members - 1) // the last member must have a port too
	switch {
	case o.members < 1 || o.members > 7:
		return fmt.Errorf("--members must be from 1 to 7, not %d", o.members)
	case o.port < 0 || o.port > highest:
		return fmt.Errorf("--listen has port %d, with --members %d; the port must be from 0 to %d", o.port, o.members, highest)
	case !setName.MatchString(o.name):
		return fmt.Errorf("--replica-set is %q; it must be a name of letters, digits, '.', '_' and '-'", o.name)
	case o.standalone && named:
		return fmt.Errorf("--standalone cannot be combined with --replica-set %s", o.name)
	case o.standalone && o.members > 1:
		return fmt.Errorf("--standalone goes with one member; got --members %d", o.members)
	case o.standalone && slices.ContainsFunc(o.faults, func(f wire.Fault) bool { return f.Kind == wire.StepDown }):
		return errors.New("--faults has a stepdown, and --standalone has no primary")
	}
	return nil
}

func readFaults(path string) ([]wire.Fault, error) {
	if path == "" {
		return nil, nil
	}
	text, err := textfile.Read(path, textfile.Plan)
	if err != nil {
		return nil, err
	}
	plan, err := wire.ParseFaults(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return plan, nil
}

// openListeners listens once per member: on consecutive ports, or on free ones for port 0.
func (o *serveOptions) openListeners(ctx context.Context) (listeners []net.Listener, err error) {
	for member := range o.members {
		port := o.port
		if port != 0 {
			port += member
		}
		listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", net.JoinHostPort(o.host, strconv.Itoa(port)))
		if err != nil {
			for _, opened := range listeners {
				_ = opened.Close()
			}
			return nil, fmt.Errorf("%w; --listen 127.0.0.1:0 takes a free port", err)
		}
		listeners = append(listeners, listener)
	}
	return listeners, nil
}

func (o *serveOptions) model() *mongosim.Server {
	options := mongosim.Options{Seed: o.seed, Standalone: o.standalone, Name: o.name, Version: o.version}
	if o.standalone {
		return mongosim.New(options)
	}
	return mongosim.NewReplicaSet(options, o.members).Members()[0]
}

func (o *serveOptions) connectionString(listeners []net.Listener) string {
	var hosts []string
	for _, listener := range listeners {
		hosts = append(hosts, listener.Addr().String())
	}
	if o.standalone {
		return "mongodb://" + hosts[0] + "/?directConnection=true"
	}
	return "mongodb://" + strings.Join(hosts, ",") + "/?replicaSet=" + o.name
}
