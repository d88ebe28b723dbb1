// Preloaded into PostgreSQL. Backends read their clock from memory that the test shares. A backend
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
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

// Exported by the server. Weak, since its own child programs load this library too.
extern struct { int socket; } *MyProcPort __attribute__((weak));
extern volatile struct { sig_atomic_t is_set; } *MyLatch __attribute__((weak));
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

// These are mirrored and explained in shared.go. Times are Unix microseconds.
#define SLOTS 256
#define BUFFER_SIZE 65536
struct turn { int64_t commit_delay, seed; uint32_t signal, inspect, abort, padding; };
struct report {
	int64_t due;
	uint32_t wait_event, committed, residue;
	uint32_t idle, interval, probes, user_timeout, check_interval;
	uint32_t conflict, padding;
};
struct slot { uint32_t state, signalled; };
static struct {
	volatile int64_t now;
	volatile uint32_t adopt_pid, adopt_slot;
	struct turn turn;
	struct report report;
	uint32_t input_size, input_read, output_size, tables_size;
	struct slot slots[SLOTS];
	char input[BUFFER_SIZE], output[BUFFER_SIZE], tables[BUFFER_SIZE];
} *shared;

// As in linux/futex.h, which not every C library brings.
#define FUTEX_WAIT 0
#define FUTEX_WAKE 1
#define FUTEX_WAITERS 0x80000000u

#define NEVER INT64_MAX
#define POSTGRES_EPOCH 946684800000000
#define WAIT_CLASS_IPC 0x08
#define CLIENT_READ 0x06000000
#define CLIENT_WRITE 0x06000001
#define XACT_EVENT_PRE_COMMIT 5

static struct slot *slot; // of an adopted backend
static uint32_t pid;
static struct turn turn;
static bool committed;
static enum conflict { NO_CONFLICT, OF_ROWS, OF_DEPENDENCIES } conflict;
static bool remembers_time; // a generator of UUIDs does
static uint64_t salt, *backends; // the count of backends is shared by all of them

static void reseed(uint64_t seed); // in random.c
static void watch_conflicts(void); // in conflicts.c
static void watch_tables(void); // in tables.c
static bool awaits_background(void); // in databases.c

__attribute__((constructor)) static void begin(void) {
	const char *path = getenv("FENCEPOST_SHARED");
	int fd = path ? open(path, O_RDWR) : -1;
	if (fd < 0 || (shared = mmap(0, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED) abort();
	close(fd);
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
int kill(pid_t target, int number) {
	for (int i = 0; slot && abs(target) != pid && i < SLOTS; i++) {
		if (shared->slots[i].state == abs(target)) shared->slots[i].signalled = true;
	}
	return syscall(SYS_kill, target, number);
}

static bool has_turn(void) { return __atomic_load_n(&slot->state, __ATOMIC_ACQUIRE) & FUTEX_WAITERS; }

// An adopted backend talks to its client through the shared buffers.
ssize_t recv(int fd, void *to, size_t size, int flags) {
	if (!slot || fd != MyProcPort->socket) return recvfrom(fd, to, size, flags, NULL, NULL);
	size_t left = shared->input_size - shared->input_read;
	if (left == 0) return errno = EAGAIN, -1;
	if (size > left) size = left;
	memcpy(to, shared->input + shared->input_read, size);
	shared->input_read += size;
	return size;
}

ssize_t send(int fd, const void *from, size_t size, int flags) {
	if (!slot || fd != MyProcPort->socket) return sendto(fd, from, size, flags, NULL, 0);
	if (!has_turn()) return size; // the last words of a server that is shut down
	size_t room = BUFFER_SIZE - shared->output_size;
	if (room == 0) return errno = EAGAIN, -1;
	if (size > room) size = room;
	memcpy(shared->output + shared->output_size, from, size);
	shared->output_size += size;
	return size;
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
	shared->report = (struct report){
		timeout < until ? timeout : until, *my_wait_event_info, committed, turn.inspect ? residue() : 0,
		tcp_keepalives_idle, tcp_keepalives_interval, tcp_keepalives_count, tcp_user_timeout,
		client_connection_check_interval, conflict,
	};
	conflict = NO_CONFLICT;
	committed = false;
	__atomic_store_n(&slot->state, pid, __ATOMIC_RELEASE);
	syscall(SYS_futex, &slot->state, FUTEX_WAKE, 1);
	while (!has_turn()) syscall(SYS_futex, &slot->state, FUTEX_WAIT, pid, NULL);
	turn = shared->turn;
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

// adopt makes the slot's state a robust futex, which the kernel marks however the process dies.
// PostgreSQL has no robust mutex, so the C library does not miss its own list.
static void adopt(void) {
	static struct { void *first; long offset; void *pending; } list;
	static void *entry = &list;
	pid = getpid();
	slot = &shared->slots[shared->adopt_slot];
	list.first = &entry;
	list.offset = (char *)&slot->state - (char *)&entry;
	syscall(SYS_set_robust_list, &list, sizeof list);
	prctl(PR_SET_PDEATHSIG, SIGKILL); // between turns it cannot notice that the server has died
	RegisterXactCallback(before_commit, NULL);
	watch_tables();
	watch_conflicts(); // the later callback runs first, so an aborted commit does not count as one
}

// await_client ends by setting the latch, after which the server tries its socket again.
static int await_client(void) {
	bool reads = *my_wait_event_info == CLIENT_READ;
	while (!MyLatch->is_set && (reads ? shared->input_read == shared->input_size : shared->output_size == BUFFER_SIZE)) {
		yield(NEVER);
	}
	MyLatch->is_set = true;
	return errno = EINTR, -1;
}

int epoll_wait(int fd, struct epoll_event *events, int max_events, int timeout) {
	if (!slot && simulated() && shared->adopt_pid == getpid()) adopt();
	if (!slot) return epoll_pwait(fd, events, max_events, timeout, NULL);
	if (*my_wait_event_info == CLIENT_READ || *my_wait_event_info == CLIENT_WRITE) return await_client();
	int64_t until = timeout < 0 ? NEVER : shared->now + timeout * 1000LL;
	for (;;) {
		// A background process, such as the checkpointer, responds in real time.
		int wait_ms = *my_wait_event_info >> 24 == WAIT_CLASS_IPC ? 200 : 0;
		bool is_real = wait_ms > 0 && awaits_background();
		int ready = epoll_pwait(fd, events, max_events, wait_ms, NULL);
		if (ready != 0 || until <= shared->now) return ready;
		if (!is_real) yield(until);
	}
}
