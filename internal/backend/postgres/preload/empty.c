// Appended to tables.c. Defines the SQL function fencepost_empty_in_place of reset.sql.
//
// TRUNCATE gives a table and each of its indexes a new file and a new row of the catalog, and does
// so for every table that refers to it. This function shortens the files of one table, as the
// server does for a table that the same transaction has created. It cannot be rolled back.

extern void *load_external_function(const char *file, const char *name, bool must_exist, void **handle) __attribute__((weak));
extern void *relation_open(uint32_t, int lock) __attribute__((weak));
extern void relation_close(void *, int lock) __attribute__((weak));
extern void heap_truncate_one_rel(void *) __attribute__((weak));

#define NO_LOCK 0
#define ACCESS_EXCLUSIVE_LOCK 8

// The start of a FunctionCallInfo.
struct call {
	void *function, *context, *result;
	uint32_t collation;
	bool is_null;
	short count;
	uintptr_t first_argument;
};

// The server calls no library without a description of the build that it was compiled for. This one
// is compiled without the server's headers, so it gives the description of PL/pgSQL.
const void *Pg_magic_func(void) {
	const void *(*describe)(void) = load_external_function("$libdir/plpgsql", "Pg_magic_func", true, NULL);
	return describe();
}

const int *pg_finfo_empty_in_place(void) {
	static const int calling_convention = 1;
	return &calling_convention;
}

uintptr_t empty_in_place(struct call *call) {
	void *table = relation_open(call->first_argument, ACCESS_EXCLUSIVE_LOCK);
	heap_truncate_one_rel(table);
	relation_close(table, NO_LOCK); // the transaction keeps the lock
	return 0;
}

// ext4 takes a file that was emptied for one that is being replaced, and writes it to the disk when
// it is next closed. Closing it at once, while it is still empty, saves that write.
int ftruncate(int fd, off_t size) {
	int result = syscall(SYS_ftruncate, fd, size);
	if (result == 0 && size == 0) {
		char path[32];
		snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
		int again = open(path, O_RDONLY);
		if (again >= 0) close(again);
	}
	return result;
}
