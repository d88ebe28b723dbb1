// Appended to empty.c. The waits of CREATE DATABASE and DROP DATABASE.

extern const char *pgstat_get_wait_event(uint32_t) __attribute__((weak));

#define AWAITS_OTHERS 0xff000000u // a wait event of our own, which process.go mirrors

static bool others_have_signals(void) {
	for (int i = 0; i < SLOTS; i++) {
		struct slot *other = &shared->slots[i];
		if (other != slot && other->state && other->signalled) return true;
	}
	return false;
}

// awaits_background reports whether only processes without turns can end the current wait. At a
// barrier, which every process must confirm, it first lets the other backends do that.
static bool awaits_background(void) {
	uint32_t event = *my_wait_event_info;
	const char *name = pgstat_get_wait_event(event);
	if (strcmp(name, "ProcSignalBarrier")) return !strcmp(name, "CheckpointStart") || !strcmp(name, "CheckpointDone");
	if (others_have_signals()) {
		*my_wait_event_info = AWAITS_OTHERS;
		yield(NEVER);
		*my_wait_event_info = event;
	}
	return true;
}

// While a database has other sessions, a command on it polls 50 times. Only that sleep takes
// virtual time: the others are for spinlocks, which a background process may hold.
static bool sleeps_virtually(int64_t microseconds) {
	if (!slot || microseconds != 100000) return false;
	for (int64_t until = shared->now + microseconds; shared->now < until;) yield(until);
	return true;
}

// pg_usleep calls select until 15, and then nanosleep.
int select(int count, fd_set *reads, fd_set *writes, fd_set *errors, struct timeval *v) {
	if (!v) return pselect(count, reads, writes, errors, NULL, NULL);
	if (count == 0 && sleeps_virtually(v->tv_sec * 1000000LL + v->tv_usec)) return 0;
	return pselect(count, reads, writes, errors, &(struct timespec){v->tv_sec, v->tv_usec * 1000}, NULL);
}

int nanosleep(const struct timespec *t, struct timespec *left) {
	if (sleeps_virtually(t->tv_sec * 1000000LL + t->tv_nsec / 1000)) return 0;
	return syscall(SYS_nanosleep, t, left);
}
