// A connection's thread is adopted when it greets, and then talks through the shared buffers. Its
// socket only shows whether the client is still there.

static __thread int client = -1;
static pthread_key_t at_exit;

// By now the session has rolled back and released its locks.
static void thread_exits(void *slot) {
	me->socket = 0;
	me = NULL;
	end_turn(slot, EXITED, NEVER);
}

__attribute__((constructor)) static void begin(void) {
	find_symbols();
	int fd = open(getenv("FENCEPOST_SHARED"), O_RDWR);
	void *memory = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (memory == MAP_FAILED) refuse("mmap:", strerror(errno));
	close(fd);
	shared = memory;
	pthread_key_create(&at_exit, thread_exits);
	replace(server.generate_uuid, MARIADB ? (void *)binary_uuid : (void *)text_uuid);
	watch_tables();
	shared->pid = getpid();
}

// The test chooses each connection's ID, so CONNECTION_ID(), KILL and IS_USED_LOCK() replay.
int accept4(int fd, __SOCKADDR_ARG address, socklen_t *size, int flags) {
	watch_waits();
	if (MARIADB) *server.last_connection_id = shared->connection_id - 1;
	else server.set_next_connection_id(*server.connections, shared->connection_id);
	return REAL(accept4)(fd, address, size, flags);
}

int accept(int fd, __SOCKADDR_ARG address, socklen_t *size) { return accept4(fd, address, size, 0); }

ssize_t send(int fd, const void *from, size_t size, int flags) {
	if (!me && shared->adopt) {
		adopt(shared->adopt);
		shared->adopt = 0;
		me->socket = client = fd;
		pthread_setspecific(at_exit, me);
	}
	if (!me || fd != client) return REAL(send)(fd, from, size, flags);
	if (me->closed) {
		errno = EPIPE;
		return -1;
	}
	if (shared->output_size == BUFFER) yield(OUTPUT_FULL, NEVER);
	if (size > BUFFER - shared->output_size) size = BUFFER - shared->output_size;
	memcpy(shared->output + shared->output_size, from, size);
	shared->output_size += size;
	return size;
}

ssize_t recv(int fd, void *to, size_t size, int flags) {
	if (!me || fd != client) return REAL(recv)(fd, to, size, flags);
	while (shared->input_read == shared->input_size && !me->closed) {
		yield(IDLE, NEVER);
		apply_values();
	}
	if (size > shared->input_size - shared->input_read) size = shared->input_size - shared->input_read;
	memcpy(to, shared->input + shared->input_read, size);
	shared->input_read += size;
	return size;
}

// KILL ends an idle connection by shutting its socket down.
int shutdown(int fd, int how) {
	for (int i = PURGE + 1; i < shared->slots_used; i++) {
		if (shared->slots[i].socket == fd) shared->slots[i].closed = 1;
	}
	return REAL(shutdown)(fd, how);
}
