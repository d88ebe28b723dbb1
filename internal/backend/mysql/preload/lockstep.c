// An adopted thread runs only during its turn, and reads the test's clock. Connection threads are
// adopted, and so are MySQL's deadlock detector and purge. The others run as usual.

enum { DETECTOR, PURGE, SLOTS = 256, BUFFER = 65536, SECOND = 1000000000 };
// Why a turn has ended. The low numbers are the server's THD_WAIT_ constants.
enum { SLEEP = 1, ROW_LOCK = 3, USER_LOCK = 7, IDLE = 100, OUTPUT_FULL, EXITED };
#define NEVER INT64_MAX

// thread.go has the same layout, and explains the fields.
struct slot {
	_Atomic uint32_t running, wait, woken, closed, thread, socket;
	int64_t due;
	pthread_cond_t *_Atomic condition;
};
static struct {
	volatile int64_t monotonic, wall;
	uint64_t random, uuid_node, uuid_time, short_uuid, counter;
	_Atomic uint32_t pid, adopt, connection_id, slots_used, wakes, foreign_wakes, waits_really;
	uint32_t input_size, input_read, output_size, tables_size, padding;
	struct slot slots[SLOTS];
	char input[BUFFER], output[BUFFER], tables[BUFFER];
} *shared;

static __thread struct slot *me;
static __thread int announced;        // the kind of lock that the thread is about to wait for
static __thread pthread_cond_t *home; // where an adopted background thread waits for work

static int64_t nanos(const struct timespec *t) {
	return t->tv_sec >= NEVER / SECOND ? NEVER : t->tv_sec * SECOND + t->tv_nsec;
}

static struct timespec spec(int64_t n) { return (struct timespec){n / SECOND, n % SECOND}; }

static int64_t now(clockid_t id) {
	return id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE ? shared->wall : shared->monotonic;
}

int clock_gettime(clockid_t id, struct timespec *t) {
	if (!me) return REAL(clock_gettime)(id, t);
	*t = spec(now(id));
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

// The files never outlive the server.
int fsync(int fd) { return 0; }
int fdatasync(int fd) { return 0; }

static void end_turn(struct slot *s, int wait, int64_t due) {
	s->due = due;
	s->wait = wait;
	s->running = 0;
	syscall(SYS_futex, &s->running, FUTEX_WAKE, 1);
}

static void yield(int wait, int64_t due) {
	end_turn(me, wait, due);
	while (!me->running) syscall(SYS_futex, &me->running, FUTEX_WAIT, 0, NULL);
}

static void adopt(int slot) {
	me = &shared->slots[slot];
	me->thread = syscall(SYS_gettid);
}

// background_slot knows the detector and the purge by their stacks, and returns -1 for any other
// thread. nested says that the thread's main function is not itself the one that waits.
static int background_slot(bool *nested) {
	static __thread bool is_other;
	if (MARIADB || is_other || !shared) return -1;
	void *frames[64];
	int count = backtrace(frames, 64);
	for (int i = 0; i < count; i++) {
		Dl_info f;
		if (!dladdr(frames[i], &f) || !f.dli_sname) continue;
		if (f.dli_saddr == server.detector_main) return DETECTOR;
		if (f.dli_saddr == server.purge_main) return PURGE;
		if (!strstr(f.dli_sname, "os_event") && !strstr(f.dli_sname, "pthread_cond")) *nested = true;
	}
	is_other = true;
	return -1;
}

static bool is_starting(void) {
	return shared && !(shared->slots[DETECTOR].thread && shared->slots[PURGE].thread);
}

static bool is_adopted_at(pthread_cond_t *c) {
	if (me || !is_starting()) return me;
	bool nested = false;
	int slot = background_slot(&nested);
	if (slot < 0 || nested) return false;
	adopt(slot);
	home = c;
	return true;
}

// The servers sleep for up to a second between two looks at a background thread.
int nanosleep(const struct timespec *span, struct timespec *left) {
	static const struct timespec brief = {0, 30000}, at_start = {0, 10000000};
	bool nested;
	if (me) {
		prctl(PR_SET_TIMERSLACK, 1);
		span = &brief;
	} else if (span->tv_sec && is_starting() && background_slot(&nested) == PURGE) {
		span = &at_start;
	}
	return REAL(nanosleep)(span, left);
}

// The other kinds are I/O and the log.
static void wait_begins(void *session, int kind) {
	if (kind == SLEEP || (kind >= ROW_LOCK && kind <= USER_LOCK)) announced = kind;
}

static void wait_ends(void *session) { announced = 0; }

static void watch_waits(void) {
	static void *callbacks[3] = {wait_begins, wait_ends};
	if (!MARIADB) {
		*server.wait_callbacks = callbacks;
		return;
	}
	void **fields = *server.wait_callbacks + 5; // thd_wait_begin of struct scheduler_functions
	memcpy(fields, callbacks, 2 * sizeof *fields);
}

static int wait_really(pthread_cond_t *c, pthread_mutex_t *m, int64_t due) {
	if (due == NEVER) return REAL(pthread_cond_wait)(c, m);
	struct timespec t;
	REAL(clock_gettime)(CLOCK_MONOTONIC, &t);
	if (due > shared->monotonic) t = spec(nanos(&t) + due - shared->monotonic);
	return REAL(pthread_cond_clockwait)(c, m, CLOCK_MONOTONIC, &t);
}

// await ends the turn at a wait for a lock. A wait for a background thread stays real.
static int await(pthread_cond_t *c, pthread_mutex_t *m, clockid_t id, int64_t until) {
	int64_t due = until == NEVER ? NEVER : until - now(id) + shared->monotonic;
	if (c != home && (!announced || shared->waits_really)) return wait_really(c, m, due);
	me->condition = c;
	pthread_mutex_unlock(m);
	yield(c == home ? IDLE : announced, due);
	if (me == &shared->slots[PURGE]) server.wake_purge(); // so that one turn purges all that it may
	pthread_mutex_lock(m);
	bool woken = me->woken;
	me->condition = NULL;
	me->woken = 0;
	return !woken && due <= shared->monotonic ? ETIMEDOUT : 0;
}

int pthread_cond_wait(pthread_cond_t *c, pthread_mutex_t *m) {
	return is_adopted_at(c) ? await(c, m, CLOCK_MONOTONIC, NEVER) : REAL(pthread_cond_wait)(c, m);
}

int pthread_cond_clockwait(pthread_cond_t *c, pthread_mutex_t *m, clockid_t id, const struct timespec *at) {
	return is_adopted_at(c) ? await(c, m, id, nanos(at)) : REAL(pthread_cond_clockwait)(c, m, id, at);
}

int pthread_cond_timedwait(pthread_cond_t *c, pthread_mutex_t *m, const struct timespec *at) {
	clockid_t id = c->__data.__wrefs & 2 ? CLOCK_MONOTONIC : CLOCK_REALTIME; // glibc keeps it there
	return pthread_cond_clockwait(c, m, id, at);
}

// mark tells the test which threads can run, and in which order the server woke them.
static void mark(pthread_cond_t *c) {
	for (int i = 0; shared && i < shared->slots_used; i++) {
		struct slot *s = &shared->slots[i];
		if (s->condition != c || s->woken) continue;
		s->woken = ++shared->wakes;
		if (!me && i > PURGE) shared->foreign_wakes++;
	}
}

int pthread_cond_signal(pthread_cond_t *c) {
	mark(c);
	return REAL(pthread_cond_signal)(c);
}

int pthread_cond_broadcast(pthread_cond_t *c) {
	mark(c);
	return REAL(pthread_cond_broadcast)(c);
}
