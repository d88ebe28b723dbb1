// Package simtest is deterministic simulation testing for your Go code. It runs processes in
// virtual time, injects faults at each of their calls, and checks invariants on every run.
//
//	func TestMain(m *testing.M) { simtest.Main(m) }
//
//	func TestChargesOnce(t *testing.T) {
//		simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
//			charges := w.AtMostOnce("no order is charged twice")
//			w.Serve("bank.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
//				charges.Did(nil, r.URL.Path)
//			}))
//			w.Exec("billing", simtest.Program{Main: main})
//		})
//	}
//
// Three subpackages bring their own workload and invariants, so look at them first:
//
//   - servicetest takes an application and a request, and lists every way in which that can end;
//   - queuetest prints the crash table of a job queue, and locktest that of a lock or an election.
//
// For a test with your own invariants, ten names cover most needs:
//
//   - [Main] goes into TestMain, and [Check] runs the search;
//   - [World.Exec] runs a program, [World.Go] a function, and [World.Client] the test's own client;
//   - [World.Serve] stands for an outside API;
//   - [Process.Run] lets the search choose the calls of a [Workload];
//   - [World.Always] and [World.AtMostOnce] say what must hold.
//
// Of the [Options], most tests need only Budget, Exclude and Accept.
//
// # Runs and plans
//
// The function passed to [Check] builds a [World]: its processes, its data and its invariants. A
// run executes one world under one plan, which lists the faults to inject and the schedule. Check
// first runs without faults to find the injection points, such as each database command, and then
// searches plans as [Options] describes. Package [faults] lists the faults.
//
// The function is called again for every run, and runs are concurrent, so they must share no
// mutable state. Within one run, processes and checks may share variables.
//
// # Processes
//
// [World.Go] adds a process that runs ordinary Go code. It can use:
//
//   - HTTP services of [World.Serve], through any http.Client;
//   - MongoDB, Redis, PostgreSQL and MySQL, from simmongo, simredis, simpostgres and simmysql;
//   - Kafka and a mail server, from the modules simkafka and simsmtp below this package;
//   - the event delivery engine, from simmongo.
//
// [World.Exec] runs a whole, unmodified program, with its own package variables, flags and
// environment. Options.Isolate gives the processes of World.Go the same.
//
// Call [Main] from TestMain to get the deterministic runtime, which also simulates mutexes,
// goroutine order, randomness, clock skew, signals, sockets and, on Linux, files.
//
// # Invariants
//
// [World.Always] and [World.Finally] take any check, which can read the stores.
// Helpers cover the common cases:
//
//   - [World.AtMostOne]: mutual exclusion, for locks and leader election;
//   - [World.ExactlyOnce], [World.AtMostOnce], [World.AtLeastOnce]: how often a job is done;
//   - [World.NoLostUpdate]: a stored total includes every acknowledged update;
//   - [World.Growing], [World.NeverFalling]: numbers are monotonic;
//   - [World.Durable], [World.Ordered], [World.Converge]: records, streams and replicas;
//   - [World.Never]: a result that no process may get;
//   - [World.NoLeaks]: no goroutine stays blocked for ever;
//   - [World.Sometimes]: something happens in at least one run;
//   - the subpackage linearizable: operations appear atomic.
//
// Where an engine runs, the invariants of package properties are checked too.
//
// # Failures
//
// A failure is shrunk to a small plan, replayed, and printed with its timeline. To rerun only that
// plan, use the printed command, or paste the printed Options into the test.
//
// With go test -simtest.report DIR, or FENCEPOST_REPORT=DIR, each failure also gets an HTML page in
// that folder, which shows what every process did and every document at every step.
//
// Timelines hide the values of keys, fields, parameters and headers that are named like a secret,
// such as password or api_key. They also hide passwords in URLs, the keys of well-known providers,
// the arguments of Redis's AUTH, HELLO, ACL, CONFIG and MIGRATE, and the values of SQL statements
// and Kafka records that mention a secret. Such a variable of [Program.Env] is hidden everywhere,
// unless its value is a plain lowercase word or has a space or an @.
//
// A process that returns an error restarts after a second. If it still fails two minutes after the
// last fault, the test fails for a program or a [Workload], and otherwise passes only in part.
//
// # The standard library in a run
//
//   - A program has its own default HTTP client and mux, and its own registries of database/sql,
//     expvar and gob. testing.Testing reports false, and time.Local follows its TZ.
//   - synctest.Wait, synctest.Sleep and the profile goroutineleak concern only their own process.
//   - Weak pointers are cleared only by runtime.GC. One allocation of over 16 GiB is a finding.
//   - An HTTP handler that has flushed an error status may hang up with panic(err).
//   - A certificate that becomes valid over 30 days after the run's start is accepted if it is
//     valid by the real date.
//   - A server of httptest.NewTestServer is on the simulated network, so its calls get faults.
//   - Another host can reach a listener that is bound to loopback. The result warns of that.
//   - Connecting a UDP socket to an outside address works, and sends nothing.
//   - The Control function of a Dialer or a ListenConfig gets the resolved address. A TCP
//     connection of a process to itself over loopback has 127.0.0.1 at both ends.
//   - A write to a file that the test has opened is real, and gets no faults.
//   - PBKDF2 with under 1,000 iterations and argon2 with 256 MiB or more are not cached. Nor is an
//     RSA key from a reader of your own, in a module whose go line is below 1.26. A cached key may
//     have another capacity than a computed one.
//   - Code may not replay if it sorts, hashes or prints addresses, as %p does, or sends the values
//     of runtime/metrics, as expvar and Prometheus's Go collector do.
//   - A run that fills a shared cache, such as that of encoding/json, makes more operations than
//     its replay, so a busy goroutine may be paused elsewhere.
//   - An endless loop in a check can hang the test until its -timeout.
//
// # Flags of a test
//
//	-simtest.seed N, -simtest.plan LINE   run one plan, and show what it prints; LINE may repeat
//	-simtest.keepgoing                    go on after a violation, to reach a later one
//	-simtest.check N                      run only the test's Nth Check
//	-simtest.finding NAME                 say whether that finding of an application is fixed
//	-simtest.step ROUTE                   inject only the faults of that step of an application
//	-simtest.only 'SCENE, COLUMN'         make only those runs of an application, as a finding's command does
//	-simtest.break STEP                   stop a debugger before that step of the plan's run
//	-simtest.report DIR                   write a page for each failure
//	-simtest.untried                      with -v, say why each kind of fault was not tried
package simtest
