// Preloaded into PostgreSQL. Backends read their clock from a file that the test shares. A backend
// that the test has adopted runs only during its turn, which ends when it would sleep. So the test
// knows when a statement waits, and backends never race. Other server processes run as usual.
//
// libfaketime covers only the clock, and leaves timeouts on real timers.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

// Exported by the server. Weak, since its own child programs load this library too.
extern void *MyProcPort __attribute__((weak));
extern uint32_t *my_wait_event_info __attribute__((weak));
extern bool get_timeout_active(int) __attribute__((weak));
extern int64_t get_timeout_finish_time(int) __attribute__((weak));
extern void RegisterXactCallback(void (*)(int, void *), void *) __attribute__((weak));
extern uint32_t GetTopTransactionIdIfAny(void) __attribute__((weak));
extern void ProcessInterrupts(void) __attribute__((weak));
extern uint32_t GetTempToastNamespace(void) __attribute__((weak));
extern int GetNumConfigOptions(void) __attribute__((weak)); // until 15
extern void *get_guc_variables(int *count) __attribute__((weak)); // since 16
extern int tcp_keepalives_idle __attribute__((weak)), tcp_keepalives_interval __attribute__((weak)),
	tcp_keepalives_count __attribute__((weak)), tcp_user_timeout __attribute__((weak)),
	client_connection_check_interval __attribute__((weak));

// The structs are mirrored in Go. Times are Unix microseconds.
static volatile struct { int64_t now, adopt; } *shared;
static struct { int64_t commit_delay, seed; uint8_t signal, inspect; } turn;
struct report {
	int64_t due;
	uint32_t wait_event, signalled, committed, residue;
	uint32_t idle, interval, probes, user_timeout, check_interval, padding;
};

#define NEVER INT64_MAX
#define POSTGRES_EPOCH 946684800000000
#define WAIT_CLASS_IPC 0x08
#define XACT_EVENT_PRE_COMMIT 5

static struct sockaddr_un address = {AF_UNIX};
static int turns = -1;
static bool signalled, committed;
static bool remembers_time; // a generator of UUIDs does
static uint64_t salt, *backends; // the count of backends is shared by all of them

static void reseed(uint64_t seed); // in random.c

__attribute__((constructor)) static void begin(void) {
	const char *clock = getenv("FENCEPOST_CLOCK"), *socket = getenv("FENCEPOST_TURNS");
	int fd = clock && socket ? open(clock, O_RDONLY) : -1;
	if (fd < 0 || (shared = mmap(0, sizeof *shared, PROT_READ, MAP_SHARED, fd, 0)) == MAP_FAILED) abort();
	close(fd);
	strncpy(address.sun_path, socket, sizeof address.sun_path - 1);
	for (const char *c = getenv("FENCEPOST_SALT"); c && *c; c++) salt = (salt ^ *c) * 0x100000001b3;
	backends = mmap(0, sizeof *backends, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (backends == MAP_FAILED) abort();
}

// simulated reports whether this process is a backend, and prepares a new one. The first seed
// serves the sessions of Setup, which take no turns.
static bool simulated(void) {
	static bool prepared;
	if (!prepared && shared && &MyProcPort && MyProcPort) {
		prepared = true;
		reseed(__atomic_add_fetch(backends, 1, __ATOMIC_RELAXED));
	}
	return prepared;
}

int clock_gettime(clockid_t id, struct timespec *t) {
	if (!simulated()) return syscall(SYS_clock_gettime, id, t);
	*t = (struct timespec){shared->now / 1000000, shared->now % 1000000 * 1000};
	return 0;
}

int gettimeofday(struct timeval *v, void *zone) {
	struct timespec t;
	clock_gettime(CLOCK_REALTIME, &t);
	*v = (struct timeval){t.tv_sec, t.tv_nsec / 1000};
	return 0;
}

time_t time(time_t *result) {
	struct timespec t;
	clock_gettime(CLOCK_REALTIME, &t);
	if (result) *result = t.tv_sec;
	return t.tv_sec;
}

// epoll_wait raises SIGALRM instead. C libraries disagree on the type of the first parameter.
int set_timer(int which, const void *next, void *old) __asm__("setitimer");
int set_timer(int which, const void *next, void *old) {
	return simulated() ? 0 : syscall(SYS_setitimer, which, next, old);
}

// A signal is how a backend hands over a lock, or announces a notification.
int kill(pid_t pid, int number) {
	signalled |= pid != getpid();
	return syscall(SYS_kill, pid, number);
}

// The TimeoutIds that a client can observe: deadlock, lock, statement, idle in transaction,
// transaction (since 17) and idle session. The others depend on earlier runs.
static int64_t next_timeout(void) {
	static const int ids[] = {1, 2, 3, 7, 8, MAJOR >= 17 ? 9 : 8};
	int64_t next = NEVER;
	for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
		int64_t at = get_timeout_active(ids[i]) ? get_timeout_finish_time(ids[i]) + POSTGRES_EPOCH : NEVER;
		if (at < next) next = at;
	}
	return next;
}

// residue grows with the state that DISCARD ALL keeps: custom settings, those of loaded libraries,
// the schema for temporary objects, and the time of the last UUID. No view lists custom settings.
static uint32_t residue(void) {
	int settings;
	if (MAJOR >= 16) get_guc_variables(&settings);
	else settings = GetNumConfigOptions();
	return settings + (GetTempToastNamespace() != 0) + remembers_time;
}

// yield ends the turn and waits for the next, which may come with a signal.
static void yield(int64_t until) {
	int64_t timeout = next_timeout();
	struct report report = {
		timeout < until ? timeout : until, *my_wait_event_info, signalled, committed, turn.inspect ? residue() : 0,
		tcp_keepalives_idle, tcp_keepalives_interval, tcp_keepalives_count, tcp_user_timeout,
		client_connection_check_interval,
	};
	ssize_t n;
	signalled = committed = false;
	if (write(turns, &report, sizeof report) != sizeof report) _exit(2);
	while ((n = read(turns, &turn, sizeof turn)) < 0 && errno == EINTR) {}
	if (n != sizeof turn) _exit(2); // the test has exited
	if (turn.seed) reseed(turn.seed);
	if (turn.signal) raise(turn.signal);
	if (timeout <= shared->now) raise(SIGALRM);
}

// before_commit lets other backends run while a transaction's writes are done, but not yet visible.
static void before_commit(int event, void *unused) {
	if (event != XACT_EVENT_PRE_COMMIT || !GetTopTransactionIdIfAny()) return;
	for (int64_t until = shared->now + turn.commit_delay; shared->now < until; ProcessInterrupts()) yield(until);
	committed = true;
}

int epoll_wait(int fd, struct epoll_event *events, int max_events, int timeout) {
	if (turns < 0 && simulated() && shared->adopt == getpid()) {
		turns = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
		if (connect(turns, (struct sockaddr *)&address, sizeof address) < 0) abort();
		RegisterXactCallback(before_commit, NULL);
	}
	if (turns < 0) return epoll_pwait(fd, events, max_events, timeout, NULL);
	int64_t until = timeout < 0 ? NEVER : shared->now + timeout * 1000LL;
	for (;;) {
		// A background process, such as the checkpointer, responds in real time.
		int wait_ms = *my_wait_event_info >> 24 == WAIT_CLASS_IPC ? 200 : 0;
		int ready = epoll_pwait(fd, events, max_events, wait_ms, NULL);
		if (ready != 0 || until <= shared->now) return ready;
		yield(until);
	}
}
