// Package simos is the operating system of simulated processes: identity, clock, signals, sockets
// and files. It needs the runtime overlay. Without it there is no Kernel, and the methods that say
// so accept a nil receiver.
//
// Nothing here takes a lock: under the overlay one goroutine runs at a time, and none is preempted
// in the harness.
package simos

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/antithesis"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// Available reports whether the program was built with the overlay.
func Available() bool { return hooks.Runtime != nil }

// Config connects a kernel with its test.
type Config struct {
	Seed uint64
	// Schedule, unless it is zero, replaces Seed for the order of goroutines and maps.
	Schedule uint64
	// Quiet discards what processes print: a search would repeat it thousands of times.
	Quiet bool
	// Panic and Deadlock report findings. Misuse reports code that cannot be simulated.
	Panic, Deadlock, Misuse func(what string)
	// NotSimulated reports a limit of the simulation that the run has met. One text is shown for
	// each key.
	NotSimulated func(key, text string)
	// Refused is NotSimulated for a call that fails because of it.
	Refused func(key, text string)
	// Abort ends the run with an error that is no finding.
	Abort func(problem string)
	// PowerLoss says that the plan has a fault which takes back writes to files.
	PowerLoss bool
	// CachesHashes computes each password hash and RSA key once for all runs, and generates salts
	// and keys from random numbers that faults do not shift.
	CachesHashes bool
	// Served returns the transport to a host that is an http.Handler, or nil.
	Served func(from *Process, host string) http.RoundTripper
	// ServedHosts lists those hosts.
	ServedHosts func() []string
	// Connect dials a backend. It returns nil, nil for an address that is not a backend's.
	Connect func(ctx context.Context, from *Process, network, address string) (net.Conn, error)
	// Noted gets what Note is told.
	Noted func(by *Process, text string)
	// Stores is where Redis and PostgreSQL attach.
	Stores backend.World
}

// Kernel runs the processes of one simulation.
type Kernel struct {
	Config
	// Unknown lists the hosts that processes asked for, and that do not exist.
	Unknown []string
	// Leaks, if it is set before the processes start, has them checked for goroutine leaks.
	Leaks *LeakWatch
	// Spins, if set, reports a goroutine that polls for ever.
	Spins func(what string)
	// MayAllocate, if set, is asked before a huge allocation. A refusal halts the process.
	MayAllocate func(bytes uintptr, what string) bool
	// BoundFixedAddress says that a process has listened on a port or a path of its own choice.
	BoundFixedAddress bool
	// Culprit is that of the violation that is being reported.
	Culprit Culprit
	// Choices and SlowestInitializer are recorded only on the realistic machine.
	Choices            Choices
	SlowestInitializer Initializer

	began       time.Duration // by virtualNow
	interleaver *Interleaver
	onSDK       func(antithesis.Call)
	services    *Process
	processes   []*Process // every life
	hosts       []string
	listeners   []*listener
	endpoints   []*Endpoint
	unheard     map[portOf]string // see dialedInVain
	mailboxes   map[mailboxKey]*mailbox
	sockets     []*conn // that have a descriptor
	lastPort    int
	storage     simdisk.Storage
	unlocked    event // a lock of a file
	locks       Order // of all files
	pipes       map[int]*pipeEnd
	piped       event // a pipe has changed
	// loopbackPorts has the host of each ephemeral port that was bound to loopback.
	loopbackPorts  map[int]int
	spinning       string // describes a goroutine that polled when its process was told to stop
	busyHost       string // the last process in which a busy goroutine was paused
	hugeAllocation string // describes the last one
	races          raceLog
	clockFloor     int64 // see syncTime
	realSources    []string
	unixSockets    []*unixSocket
	handlers       map[string]*servedHandler
	commands       map[string]Command
	// never is part of every wait for the network. It tells the deadlock check that another
	// process can end the wait.
	never chan struct{}
}

// Link is how one life of a process reaches the simulated world.
type Link interface {
	// SendPacket takes a packet through an injection point. Unless the packet is lost, it calls
	// deliver with what faults do to it. An error other than HalfOpen resets the connection.
	SendPacket(packet Packet, deliver func(Transit)) error
	// File takes an operation through an injection point of storage, as simdisk.Host.Visit.
	File(op simdisk.Operation, apply func(fail bool) simdisk.Applied)
	// FileFails is simdisk.Host.Fails. callSite is costly.
	FileFails(op simdisk.Operation, callSite func() string) bool
	// PartitionedFor is how much longer the process's machine is cut off.
	PartitionedFor() time.Duration
	// CutFor is how much longer nothing gets from the process to another host.
	CutFor(host string) time.Duration
	// Print records what a program wrote to its standard output or error.
	Print(text string)
	// Note adds a remark to the journal.
	Note(text string)
	// Exit ends the process, with a failure or with nil. It calls report first, unless the run is
	// closing. It does not block.
	Exit(failure error, report func())
}

// Packet is what a process sends.
type Packet struct {
	Point string
	// Text orders simultaneous packets. Meaning is what the packet carries, if that is known.
	Text, Meaning string
	CallsGRPC     bool // it begins a call to a server of the test
	fromServer    bool // its sender has accepted the connection
}

// Transit is what happens to a packet on its way.
type Transit struct {
	Delay     time.Duration
	Split     bool // its second half arrives later
	Duplicate bool // it arrives twice
	// GRPCStatus, unless it is 0, fails the call that the packet begins. If that is Refused, it has
	// no effect.
	GRPCStatus int
	Refused    bool
}

// Begin makes the caller's synctest bubble a simulation. It returns nil without the overlay.
func Begin(config Config) *Kernel {
	if !Available() {
		return nil
	}
	hooks.Runtime.Begin(cmp.Or(config.Schedule, config.Seed), preemptible)
	k := &Kernel{Config: config, lastPort: firstEphemeralPort, never: make(chan struct{}), unheard: map[portOf]string{}}
	k.began = virtualNow()
	if WatchesRaces() {
		hooks.Runtime.Races.Watch(classify)
	}
	if config.CachesHashes {
		k.cacheCostly()
	}
	k.pipes, k.loopbackPorts = map[int]*pipeEnd{}, map[int]int{}
	k.handlers, k.commands = map[string]*servedHandler{}, map[string]Command{}
	k.storage = simdisk.Storage{Undoable: config.PowerLoss, Limit: simdisk.DefaultLimit, NotSimulated: config.NotSimulated}
	k.AddHost(servicesHost)
	k.services = k.newProcess(0, 1, unfailing{})
	return k
}

// End destroys the goroutines that are left, without running any of their code. k may be nil.
func (k *Kernel) End() {
	if k == nil {
		return
	}
	hooks.Runtime.End()
	for _, p := range k.processes {
		p.files.Exit() // the run may have been cut short
		p.closePipes()
	}
}

// AddHost names the machine of the next process. k may be nil.
func (k *Kernel) AddHost(name string) {
	if k != nil {
		k.hosts = append(k.hosts, name)
	}
}

// Start returns a new life on a host. Both are numbered from 1. k may be nil.
func (k *Kernel) Start(host, life int, link Link) *Process {
	if k == nil {
		return nil
	}
	p := k.newProcess(host, life, link)
	p.state.WatchRaces = WatchesRaces()
	p.files = k.storage.Disk(p.state.Host).Start(diskHost{p})
	p.diskFailed = k.storage.Disk(p.state.Host).Damaged
	k.processes = append(k.processes, p)
	return p
}

// firstPID is above every real one, so a signal to os.Getpid cannot reach a real process.
const firstPID = 10_000_000

func (k *Kernel) newProcess(host, life int, link Link) *Process {
	p, pid := &Process{kernel: k, host: host, Link: link, began: trueNow()}, firstPID+100_000*host+life
	p.state = hooks.SimProcess{
		Host: k.hosts[host], PID: pid, Random: rand.NewPCG(k.Seed, uint64(pid)).Uint64(),
		Locals: map[any]any{}, System: p, Died: p.died, WroteShared: p.wroteShared, TraceStarts: k.Leaks != nil,
		Busy: p.busy, Allocating: p.allocating, ClockFloor: &k.clockFloor,
	}
	p.state.LinkedRandom = ^p.state.Random
	p.interceptSyscalls()
	p.interleave()
	return p
}

// Services is the process of what the test itself starts, such as a fake of another system. No
// fault reaches it. k may be nil.
func (k *Kernel) Services() *Process {
	if k == nil {
		return nil
	}
	return k.services
}

// Go starts a goroutine of the services.
func (k *Kernel) Go(run func()) { k.services.Run(func() { go run() }) }

const servicesHost = faultspec.Services

// unfailing is the Link of the services, and of connections within a process.
type unfailing struct{}

func (u unfailing) Send(_, _ string, deliver func(Transit)) error {
	return u.SendPacket(Packet{}, deliver)
}

func (unfailing) SendPacket(_ Packet, deliver func(Transit)) error {
	deliver(Transit{})
	return nil
}

func (unfailing) File(_ simdisk.Operation, apply func(bool) simdisk.Applied) { apply(false) }

func (unfailing) FileFails(simdisk.Operation, func() string) bool { return false }

func (unfailing) Note(string)                   {}
func (unfailing) CutFor(string) time.Duration   { return 0 }
func (unfailing) Print(string)                  {}
func (unfailing) PartitionedFor() time.Duration { return 0 }
func (unfailing) Exit(_ error, report func())   { report() }

// Note adds a line to the timeline of the caller's run, if it has one.
func Note(text string) {
	if p := Current(); p != nil && p.kernel.Noted != nil {
		p.kernel.Noted(p, text)
	}
}

// Concurrent reports whether a process has started a goroutine. k may be nil.
func (k *Kernel) Concurrent() bool {
	return k != nil && slices.ContainsFunc(k.processes, func(p *Process) bool { return p.state.Spawned > 0 })
}

// AtomicHosts lists the hosts whose goroutines could have been switched at an atomic function. k
// may be nil.
func (k *Kernel) AtomicHosts() []string {
	return k.hostsWhere(func(p *Process) bool { return p.state.UsedAtomics })
}

// PIDHosts lists the hosts whose processes have asked for their PID. k may be nil.
func (k *Kernel) PIDHosts() []string {
	return k.hostsWhere(func(p *Process) bool { return p.state.AskedPID })
}

// MemoryHosts lists the hosts whose processes have read the real runtime's statistics. k may be
// nil.
func (k *Kernel) MemoryHosts() []string {
	return k.hostsWhere(func(p *Process) bool { return p.state.AskedMemory })
}

func (k *Kernel) hostsWhere(holds func(*Process) bool) (hosts []string) {
	if k == nil {
		return nil
	}
	for _, p := range k.processes {
		if holds(p) && !slices.Contains(hosts, p.state.Host) {
			hosts = append(hosts, p.state.Host)
		}
	}
	return hosts
}

// Shutdown reports deadlocks, and kills every process but the services. k may be nil.
func (k *Kernel) Shutdown() {
	if k == nil {
		return
	}
	for _, p := range k.processes {
		p.CheckDeadlock()
	}
	for _, p := range k.processes {
		p.Kill()
	}
}
