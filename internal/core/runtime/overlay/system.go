package overlay

// The edits through which package simos replaces the operating system.

const inProcess = "if s := simSystem(); s != nil "

// systemEdits cover files, system calls, the environment, signals and finalizers.
func systemEdits() map[string][]edit {
	intercept := func(function, rest string) edit {
		return prologue(function, "if simrt.SimIntercepts() { return simSyscall(trap, a1, a2, a3, "+rest+") }")
	}
	setting := func(function, results string) edit {
		return prologue(function, "if runtime.SimCurrent() != nil { return "+results+" }")
	}
	noError := []edit{replace("rawSyscallNoError(", "simSyscallNoError(").repeated(anyTimes)}
	ownStreams := []edit{{`\((os\.Std(?:in|out)),`, "(*os.SimStream(&${1}),", 3}}
	return map[string][]edit{
		// Package golang.org/x/sys/unix jumps here too. Syscall and Syscall6 leave Go's scheduler
		// before they reach RawSyscall6, and no hook can run there.
		"syscall/syscall_linux.go": {
			importRuntime, intercept("Syscall", "0, 0, 0"), intercept("Syscall6", "a4, a5, a6"),
			intercept("RawSyscall6", "a4, a5, a6"), replace("err = RawSyscall6(trap", "err = simRealSyscall(trap").repeated(2),
		},
		// Calls that cannot fail, such as getpid, bypass those three.
		"syscall/zsyscall_linux_amd64.go": noError,
		"syscall/zsyscall_linux_arm64.go": noError,
		"syscall/exec_unix.go": { // a new program would leave the simulation, or replace the test
			prologue("forkExec", inProcess+"{ return simForkExec(s, argv0, argv, attr) }"),
			prologue("Exec", inProcess+"{ return s.Replace(argv0) }"),
		},
		"syscall/env_unix.go": { // an isolated process has its own environment
			prologue("Getenv", "if simOwnVariable(key) { return SimEnv.Get(key) }"),
			prologue("Setenv", "if simIsolated() { return SimEnv.Set(key, value) }"),
			prologue("Unsetenv", "if simIsolated() { return SimEnv.Unset(key) }"),
			prologue("Clearenv", "if simIsolated() { SimEnv.Clear(); return }"),
			prologue("Environ", "if simIsolated() { return SimEnv.Environ() }"),
		},
		// An exit ends one process, not the test binary.
		"runtime/runtime.go": {prologue("syscall_Exit", "SimDie(SimDeath{Code: code})")},
		"runtime/debug/garbage.go": { // a process's settings must not affect the test binary
			setting("SetGCPercent", `int(simSetting("GC percent", int64(percent), 100))`),
			setting("SetMaxStack", `int(simSetting("largest stack", int64(bytes), 1e9))`),
			setting("SetMaxThreads", `int(simSetting("most threads", int64(threads), 10000))`),
			setting("SetMemoryLimit", "simMemoryLimit(limit)"),
		},
		// Each process has its own standard streams, and fmt is not rewritten.
		"fmt/print.go": ownStreams,
		"fmt/scan.go":  ownStreams,
		"internal/poll/fd_unix.go": {
			// A blocking descriptor is closed without waiting for its readers.
			replace("err := fd.pd.init(fd)", "if fd.simAdopt() { fd.isBlocking = 1; return nil }; §"),
		},
		"internal/poll/fd_poll_runtime.go": { // a simulated pipe waits in virtual time
			replace("type pollDesc struct {", "§ sim *simPipe"),
			prologue("(pd *pollDesc) evict", "if pd.sim != nil { pd.sim.evict(); return }"),
			prologue("(pd *pollDesc) prepare", "if pd.sim != nil { return pd.sim.prepare(mode) }"),
			prologue("(pd *pollDesc) wait", "if pd.sim != nil { return pd.sim.wait(mode) }"),
			prologue("(pd *pollDesc) pollable", "if pd.sim != nil { return true }"),
			replace("if fd.pd.runtimeCtx == 0 {", "if fd.pd.sim != nil { return fd.pd.sim.setDeadline(t, mode) }; §"),
		},
		"internal/poll/fd_mutex.go": { // virtual time would stop during a wait for these locks
			prologue("(fd *FD) readLock", "if fd.pd.sim != nil { return fd.incref() }"),
			prologue("(fd *FD) readUnlock", "if fd.pd.sim != nil { fd.decref(); return }"),
			prologue("(fd *FD) writeLock", "if fd.simUnlocked() { return fd.incref() }"),
			prologue("(fd *FD) writeUnlock", "if fd.simUnlocked() { fd.decref(); return }"),
		},
		// Parallel runs with one seed must not choose the same real file.
		"os/tempfile.go": {replace("runtime_rand runtime.rand", "runtime_rand runtime.simRealRand")},
		"os/file.go": {
			// What a process prints goes into the timeline.
			prologue("(f *File) Write", "if n, taken, err := f.simCapture(b); taken { return n, err }"),
			// The simulation has to know which files a process has opened.
			replace("f.appendMode = flag&O_APPEND != 0", "§; f.simOpened(flag)"),
		},
		// A process that closes its standard output must not close the test's.
		"os/file_posix.go": {prologue("(f *File) Close", "if p := f.simStreamOf(); p != nil { return f.simCloseStream(p) }")},
		"os/file_unix.go": {
			// A crash closes descriptors, and a finalizer must not close their numbers again.
			replace("runtime.SetFinalizer(f.file, (*file).close)", "§; f.simWrapped(fd)"),
			// SIGPIPE ends a subprocess, not the test binary.
			prologue("epipecheck", "if e == syscall.EPIPE && file.simBrokenPipe() { return }"),
		},
		"os/root_unix.go": {replace("runtime.SetFinalizer(r.root, (*root).Close)", "§; r.root.simWrapped()")},
		"os/exec/exec.go": {
			importRuntime, // a program has no PATH, so its look-up fails first
			prologue("(c *Cmd) Start", "if p := simrt.SimCurrent(); p != nil && c.Err != nil { "+
				"p.System.(interface{ Subprocess(string) error }).Subprocess(c.Path) }"),
		},
		"os/exec/lookpath.go": { // a command for which the test has a program needs no file
			importRuntime,
			prologue("LookPath", "if p := simrt.SimCurrent(); p != nil { "+
				`if path := p.System.(interface{ CommandPath(string) string }).CommandPath(file); path != "" { return path, nil } }`),
		},
		"os/env.go": { // as env_unix.go, but on every system
			replace("syscall.Getenv(", "simGetenv(").repeated(2), replace("syscall.Setenv(", "simSetenv("),
			replace("syscall.Unsetenv(", "simUnsetenv("), replace("syscall.Clearenv(", "simClearenv("),
			replace("syscall.Environ(", "simEnviron("), replace(`"syscall"`, `_ "syscall"`),
		},
		// As syscall_Exit, but before the real test binary's package testing turns an exit into a
		// panic.
		"os/proc.go": {prologue("Exit", "runtime.SimExit(code)")},
		"os/exec.go": {
			// The real PID differs between replays.
			prologue("Getpid", "if p := runtime.SimCurrent(); p != nil { return runtime.SimPID(p) }"),
			// All runs share the locks around a fork, so it happens outside the simulation.
			prologue("StartProcess", "if runtime.SimOn() { return simStartProcess(name, argv, attr) }"),
		},
		"os/sys.go": { // each process has its own host name
			importRuntime, prologue("Hostname", "if p := simrt.SimCurrent(); p != nil { return p.Host, nil }"),
		},
		"os/signal/signal.go": { // signals come from the simulation, and reach one process
			prologue("Notify", inProcess+"{ s.Notify(c, sig); return }"),
			prologue("Stop", inProcess+"{ s.Stop(c); return }"),
			prologue("Ignore", inProcess+"{ s.Ignore(sig); return }"),
			prologue("Ignored", inProcess+"{ return s.Ignored(sig) }"),
			prologue("cancel", inProcess+"{ s.Reset(sigs); return }"),
		},
		"runtime/mfinal.go": { // finalizers and cleanups would run at a time that no seed decides
			prologue("SetFinalizer", "if finalizer != nil && simDropsFinalizer(sys.GetCallerPC()) { return }"),
		},
		"runtime/mheap.go": {replace("return unsafe.Pointer(getOrAddWeakHandle(p))", "return simKeepWeak(unsafe.Pointer(getOrAddWeakHandle(p)), p)")},
		"runtime/mcleanup.go": {
			{`(?m)^func AddCleanup\[.*\{`, "${0} if simDropsFinalizer(sys.GetCallerPC()) { return Cleanup{} };", 1},
		},
		"crypto/x509/verify.go": {
			// Virtual time starts at a fixed date, before a real certificate becomes valid.
			replace("if now.Before(c.NotBefore)", "§ && !simIssued(c, now)"),
			{`(?m)^func \(c \*Certificate\) Verify\(.*\{`, "${0} opts.Roots = simRoots(c, opts.Roots);", 1},
			{`(?m)^func \(c \*Certificate\) VerifyHostname\(.*\{`, "${0} if simHasAnyName(c) { return nil };", 1},
		},
	}
}

// networkEdits cover sockets, names and interfaces.
func networkEdits() map[string][]edit {
	// forward makes a method of a simulated socket return the results of an expression.
	forward := func(method, results string) edit {
		receiver := method[1:2]
		return prologue(method, "if "+receiver+".simulated() { return "+results+" }")
	}
	const datagrams = "if c.simulated() { n, addr, err = c.simDatagrams().Receive(b); return }"
	sendMessage := func(method, to string) edit {
		return prologue(method, "if c.simulated() { n, err = c.simDatagrams().Send(b, "+to+"); return }")
	}
	return map[string][]edit{
		// Programs assert types such as *TCPConn, so a simulated socket lives inside the real type.
		"net/fd_posix.go": {replace("type netFD struct {", "§ sim simSocket")},
		"net/dial.go": { // a process reaches only the simulated network
			prologue("(d *Dialer) DialContext", inProcess+"{ return simDial(s, ctx, d, network, address) }"),
			prologue("(lc *ListenConfig) Listen", inProcess+"{ return simListen(s, lc, network, address) }"),
		},
		// Any other kind of socket would be real.
		"net/sock_posix.go": {prologue("socket", inProcess+"{ return nil, s.RefuseSocket(net) }")},
		"net/net.go": {
			// A real connection would leave the simulation. A later prologue comes first.
			prologue("(c *conn) Read", "simRefuseRealConnection()"),
			prologue("(c *conn) Write", "simRefuseRealConnection()"),
			// A simulated socket has no descriptor. So each method that needs one is forwarded,
			// here and in the files of TCP and UDP, or does nothing if it only tunes the kernel.
			forward("(c *conn) Read", "c.fd.sim.conn.Read(b)"),
			forward("(c *conn) Write", "c.fd.sim.conn.Write(b)"),
			forward("(c *conn) Close", "c.fd.sim.conn.Close()"),
			forward("(c *conn) SetDeadline", "c.fd.sim.conn.SetDeadline(t)"),
			forward("(c *conn) SetReadDeadline", "c.fd.sim.conn.SetReadDeadline(t)"),
			forward("(c *conn) SetWriteDeadline", "c.fd.sim.conn.SetWriteDeadline(t)"),
			forward("(c *conn) SetReadBuffer", "nil"), forward("(c *conn) SetWriteBuffer", "nil"),
			forward("(c *conn) File", "nil, simNoFile()"),
		},
		"net/writev_unix.go": {forward("(c *conn) writeBuffers", "c.simWriteBuffers(v)")},
		"net/tcpsock.go": {
			forward("(c *TCPConn) SyscallConn", "simRaw(c.fd.sim.conn)"),
			forward("(c *TCPConn) CloseRead", "c.simCloseRead()"),
			forward("(c *TCPConn) CloseWrite", "c.simCloseWrite()"),
			forward("(c *TCPConn) SetLinger", "c.simSetLinger(sec)"),
			forward("(c *TCPConn) SetKeepAlive", "simSetKeepAlive(c.fd.sim.conn, KeepAliveConfig{keepalive, -1, -1, -1})"),
			forward("(c *TCPConn) SetKeepAlivePeriod", "c.simSetKeepAlivePeriod(d)"),
			forward("(c *TCPConn) SetNoDelay", "nil"), forward("(c *TCPConn) MultipathTCP", "false, nil"),
			forward("(l *TCPListener) SyscallConn", "simRaw(nil)"),
			forward("(l *TCPListener) Close", "l.fd.sim.listener.Close()"),
			forward("(l *TCPListener) SetDeadline", "l.simSetDeadline(t)"),
			forward("(l *TCPListener) File", "nil, simNoFile()"),
		},
		"net/tcpsock_unix.go": {forward("(c *TCPConn) SetKeepAliveConfig", "simSetKeepAlive(c.fd.sim.conn, config)")},
		"net/tcpsock_posix.go": {
			forward("(c *TCPConn) readFrom", "genericReadFrom(c, r)"),
			forward("(c *TCPConn) writeTo", "genericWriteTo(c, w)"),
			prologue("(ln *TCPListener) accept", "if ln.simulated() { return simCause(simTCP(ln.fd.sim.listener.Accept())) }"),
			// DialTCP and ListenTCP bypass dial.go.
			prologue("(sd *sysDialer) dialTCP", inProcess+"{ return simCause(simTCP(s.Dial(ctx, sd.network, raddr.String()))) }"),
			prologue("(sl *sysListener) listenTCP",
				inProcess+"{ return simCause(simListener(s.Listen(sl.network, simAddress(laddr)))) }"),
		},
		"net/unixsock.go": {
			forward("(c *UnixConn) SyscallConn", "simRaw(c.fd.sim.conn)"),
			forward("(c *UnixConn) CloseRead", "c.simCloseRead()"),
			forward("(c *UnixConn) CloseWrite", "c.simCloseWrite()"),
			forward("(l *UnixListener) SyscallConn", "simRaw(nil)"),
			forward("(l *UnixListener) SetDeadline", "(&TCPListener{fd: l.fd}).simSetDeadline(t)"),
			forward("(l *UnixListener) File", "nil, simNoFile()"),
		},
		"net/unixsock_posix.go": {
			prologue("(c *UnixConn) readFrom", "if c.simulated() { n, err := simCause(c.Read(b)); return n, nil, err }"),
			prologue("(c *UnixConn) readMsg", "if c.simulated() { n, err = simCause(c.Read(b)); return }"),
			forward("(c *UnixConn) writeTo", "0, ErrWriteToConnected"),
			forward("(c *UnixConn) writeMsg", "c.simWriteMessage(b, oob)"),
			prologue("(ln *UnixListener) accept", "if ln.simulated() { return simCause(simUnix(ln.fd.sim.listener.Accept())) }"),
			replace("return ln.fd.Close()", "if ln.simulated() { _, err := simCause(0, ln.fd.sim.listener.Close()); return err }; §"),
			prologue("(sd *sysDialer) dialUnix", inProcess+"{ return simCause(simUnix(s.Dial(ctx, sd.network, raddr.String()))) }"),
			prologue("(sl *sysListener) listenUnix", inProcess+"{ return simCause(simUnixListener(s.Listen(sl.network, laddr.Name))) }"),
		},
		"net/udpsock.go": {forward("(c *UDPConn) SyscallConn", "simRaw(c.fd.sim.conn)")},
		"net/udpsock_posix.go": {
			forward("(c *UDPConn) readFrom", "c.simReadFrom(b)"),
			prologue("(c *UDPConn) readFromAddrPort", datagrams), prologue("(c *UDPConn) readMsg", datagrams),
			forward("(c *UDPConn) writeTo", "c.simDatagrams().Send(b, addr.AddrPort())"),
			forward("(c *UDPConn) writeToAddrPort", "c.simDatagrams().Send(b, addr)"),
			sendMessage("(c *UDPConn) writeMsg", "addr.AddrPort()"), sendMessage("(c *UDPConn) writeMsgAddrPort", "addr"),
			prologue("(sd *sysDialer) dialUDP", // so do their counterparts for UDP
				inProcess+"{ return simCause(simUDP(s.BindUDP(sd.network, simAddress(laddr), raddr.String()))) }"),
			prologue("(sl *sysListener) listenUDP",
				inProcess+`{ return simCause(simUDP(s.BindUDP(sl.network, simAddress(laddr), ""))) }`),
			prologue("(sl *sysListener) listenMulticastUDP", inProcess+`{ return nil, s.RefuseSocket("multicast") }`),
		},
		"net/interface.go": { // a process sees its own address, not the machine's
			replace("interfaceTable(", "simInterfaceTable(").repeated(4),
			replace("interfaceAddrTable(", "simInterfaceAddrTable(").repeated(2),
		},
		"net/lookup.go": { // names resolve to simulated hosts, and no query reaches real DNS
			prologue("(r *Resolver) LookupHost", inProcess+"{ return simLookupHost(s, host) }"),
			prologue("(r *Resolver) lookupIPAddr", inProcess+"{ return simLookupIP(s, host) }"),
			prologue("(r *Resolver) LookupCNAME", inProcess+`{ return "", simNoRecord(host) }`),
			prologue("(r *Resolver) LookupSRV", inProcess+`{ return "", nil, simNoRecord(name) }`),
			prologue("(r *Resolver) LookupMX", inProcess+"{ return nil, simNoRecord(name) }"),
			prologue("(r *Resolver) LookupNS", inProcess+"{ return nil, simNoRecord(name) }"),
			prologue("(r *Resolver) LookupTXT", inProcess+"{ return nil, simNoRecord(name) }"),
			prologue("(r *Resolver) LookupAddr", inProcess+"{ return nil, simNoRecord(addr) }"),
			replace("return DefaultResolver.lookupTXT(", "return DefaultResolver.LookupTXT("),
		},
	}
}
