// The library that is preloaded into mysqld or mariadbd is these files, joined: symbols.c,
// lockstep.c, values.c, tables.c and client.c. This one finds what the others need of the server.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

// Without a version, dlsym may return the condition variables of 2002.
#define REAL(name) ({ \
	static __typeof__(name) *real; \
	if (!real) real = dlvsym(RTLD_NEXT, #name, "GLIBC_2.3.2") ?: dlsym(RTLD_NEXT, #name); \
	real; \
})

static struct {
	void ***wait_callbacks; // through which the server announces each wait to a thread pool
	void *generate_uuid;
	uint64_t *next_short_uuid;

	uint64_t *last_connection_id; // MariaDB only

	// MySQL only.
	void *detector_main, *purge_main, **connections, **system_charset;
	void (*wake_purge)(void);
	void (*set_next_connection_id)(void *connections, uint32_t id);
	bool (*copy_string)(void *to, const char *from, size_t size, void *charset);
	uint64_t *(*open_table)(const char *name, bool locked, bool try_drop, int ignored_errors);
	void (*close_table)(void *table, bool locked, bool try_drop);
} server;

static void refuse(const char *problem, const char *detail) {
	fprintf(stderr, "this build cannot run in lockstep: %s %s\n", problem, detail);
	_exit(1);
}

static void *need(const char *name) {
	void *address = dlsym(RTLD_DEFAULT, name);
	if (!address) refuse("it does not export", name);
	return address;
}

static void find_symbols(void) {
	server.next_short_uuid = need("uuid_value");
	if (MARIADB) {
		server.wait_callbacks = need("thread_scheduler");
		server.generate_uuid = need("my_uuid");
		server.last_connection_id = need("global_thread_id");
		return;
	}
	server.wait_callbacks = need("_ZN26Connection_handler_manager15event_functionsE");
	server.generate_uuid = need("_Z19mysql_generate_uuidP6String");
	server.detector_main = need("_Z24lock_wait_timeout_threadv");
	server.purge_main = need("_Z28srv_purge_coordinator_threadv");
	server.connections = need("_ZN18Global_THD_manager11thd_managerE");
	server.system_charset = need("system_charset_info");
	server.wake_purge = need("_Z16srv_purge_wakeupv");
	server.set_next_connection_id = need("_ZN18Global_THD_manager21set_thread_id_counterEj");
	server.copy_string = need("_ZN6String4copyEPKcmPK12CHARSET_INFO");
	server.open_table = need("_Z23dict_table_open_on_namePKcbb17dict_err_ignore_t");
	server.close_table = need("_Z16dict_table_closeP12dict_table_tbb");
}

// replace makes a function jump to another, since a call within an executable cannot be interposed.
static void replace(char *function, void *by) {
#if defined(__x86_64__)
	static const uint8_t jump[] = {0xff, 0x25, 0, 0, 0, 0}; // jmp *0(%rip)
#elif defined(__aarch64__)
	static const uint32_t jump[] = {0x58000050, 0xd61f0200}; // ldr x16, .+8; br x16
#else
#error "simmysql needs amd64 or arm64"
#endif
	char *page = function - (uintptr_t)function % getpagesize();
	char *end = function + sizeof jump + sizeof by;
	if (mprotect(page, end - page, PROT_READ | PROT_WRITE | PROT_EXEC)) refuse("mprotect:", strerror(errno));
	memcpy(function, jump, sizeof jump);
	memcpy(function + sizeof jump, &by, sizeof by);
	mprotect(page, end - page, PROT_READ | PROT_EXEC);
	__builtin___clear_cache(function, end);
}
