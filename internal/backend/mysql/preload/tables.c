// Lists the InnoDB tables that a turn locks, which the server does for each statement, also within
// a routine. A build that does not export the class that this needs, as MariaDB, lists none.
//
// An entry is 'r' or 'w', a path such as ./app/orders, and a zero. "?" says that the list is full.

// The start of a handler. share points to a TABLE_SHARE, whose layout differs between releases.
struct handler { void **methods; const char **share; };

static int (*next_open)(struct handler *, const char *path, int mode, unsigned flags, const void *definition);
static int (*next_lock)(struct handler *, void *session, int mode);
static int (*next_start)(struct handler *, void *session, int mode);
static _Atomic int path_index; // of the word in a TABLE_SHARE

static void list_table(struct handler *table, char mode) {
	if (!me || !path_index) return;
	const char *path = table->share[path_index];
	char *end = shared->tables + shared->tables_size;
	for (char *entry = shared->tables; entry < end; entry += strlen(entry) + 1) {
		if (*entry == '?' || (*entry == mode && !strcmp(entry + 1, path))) return;
	}
	if (shared->tables_size + strlen(path) + 4 > BUFFER) {
		mode = '?';
		path = "";
	}
	*end = mode;
	strcpy(end + 1, path);
	shared->tables_size += strlen(path) + 2;
}

// The server opens a table by the path in its share, which shows where that is.
static int open_table(struct handler *table, const char *path, int mode, unsigned flags, const void *definition) {
	for (int i = 1; me && !path_index && i < 128; i++) {
		if (table->share[i] == path) path_index = i;
	}
	return next_open(table, path, mode, flags, definition);
}

static int lock_table(struct handler *table, void *session, int mode) {
	if (mode != F_UNLCK) list_table(table, mode == F_WRLCK ? 'w' : 'r');
	return next_lock(table, session, mode);
}

// start_statement takes the place of lock_table under LOCK TABLES, and inside a function or a
// trigger. Its modes differ between releases, so the text has to tell a read from a write.
static int start_statement(struct handler *table, void *session, int mode) {
	list_table(table, 'w');
	return next_start(table, session, mode);
}

// entry_of returns the place of a method in the virtual table of InnoDB's handler, or NULL.
static void **entry_of(const char *name) {
	void **methods = dlsym(RTLD_DEFAULT, "_ZTV11ha_innobase"), *method = dlsym(RTLD_DEFAULT, name);
	for (int i = 0; methods && method && i < 512; i++) {
		if (methods[i] == method) return &methods[i];
	}
	return NULL;
}

// override returns the method that it has replaced. The page may also hold code.
static void *override(void **entry, void *by) {
	char *page = (char *)entry - (uintptr_t)entry % getpagesize();
	if (mprotect(page, getpagesize(), PROT_READ | PROT_WRITE | PROT_EXEC)) refuse("mprotect:", strerror(errno));
	void *method = *entry;
	*entry = by;
	return method;
}

static void watch_tables(void) {
	void **opens = entry_of("_ZN11ha_innobase4openEPKcijPKN2dd5TableE");
	void **locks = entry_of("_ZN11ha_innobase13external_lockEP3THDi");
	void **starts = entry_of("_ZN11ha_innobase10start_stmtEP3THD13thr_lock_type");
	if (!opens || !locks || !starts) return;
	next_open = override(opens, open_table);
	next_lock = override(locks, lock_table);
	next_start = override(starts, start_statement);
}
