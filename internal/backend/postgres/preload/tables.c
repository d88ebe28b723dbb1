// Appended to conflicts.c. Lists the tables that a turn opens. The executor checks the permissions
// of each plan after views are expanded, and also for COPY, functions, triggers and cascades.
//
// An entry is 'r' or 'w', the table's name and a zero. The entry "?" says that the list is incomplete.

// The last two parameters differ between releases, and are only passed on.
typedef bool check_permissions(void *range_table, uintptr_t, uintptr_t);

extern check_permissions *ExecutorCheckPerms_hook __attribute__((weak));
extern char *get_rel_name(uint32_t) __attribute__((weak));
extern bool get_rel_relispartition(uint32_t) __attribute__((weak));
extern uint32_t get_partition_parent(uint32_t, bool even_if_detached) __attribute__((weak));

typedef void process_utility(void *plan, const char *text, bool, int, void *, void *, void *, void *);

extern process_utility *ProcessUtility_hook __attribute__((weak));
extern process_utility standard_ProcessUtility __attribute__((weak));
extern int CreateCommandTag(void *) __attribute__((weak));
extern const char *GetCommandTagName(int) __attribute__((weak));

static check_permissions *next_check;
static process_utility *next_utility;

static void list_table(char mode, const char *name) {
	char *end = shared->tables + shared->tables_size;
	for (char *entry = shared->tables; entry < end; entry += strlen(entry) + 1) {
		if (*entry == '?' || (*entry == mode && !strcmp(entry + 1, name))) return;
	}
	if (shared->tables_size + strlen(name) + 4 > BUFFER_SIZE) {
		mode = '?';
		name = "";
	}
	*end = mode;
	strcpy(end + 1, name);
	shared->tables_size += strlen(name) + 2;
}

static bool note_tables(void *range_table, uintptr_t second, uintptr_t third) {
	char *text = nodeToString(range_table), *rest = text;
	for (long long table; (table = next_field(&rest, " :relid ")) >= 0;) {
		if (is_transition_table(rest)) continue;
		if (table < FIRST_USER_OID || get_rel_relkind(table) == 'v' || get_rel_persistence(table) == 't') continue;
		// An insert names only the parent, so a partition counts as that.
		while (get_rel_relispartition(table)) table = get_partition_parent(table, true);
		char *name = get_rel_name(table);
		// nextval does not come here, so a read of a sequence has to conflict by itself.
		bool writes = next_field(&rest, " :rellockmode ") >= ROW_EXCLUSIVE_LOCK || get_rel_relkind(table) == 'S';
		list_table(writes ? 'w' : 'r', name);
		pfree(name);
	}
	pfree(text);
	return !next_check || next_check(range_table, second, third);
}

// note_utility sees the commands that change tables without the executor, also inside a function.
static void note_utility(void *plan, const char *text, bool is_shared, int context, void *parameters, void *environment,
	void *receiver, void *completion) {
	static const char *verbs[] = {"TRUNCATE", "CREATE", "ALTER", "DROP", "REFRESH", "LOCK"};
	const char *tag = GetCommandTagName(CreateCommandTag(plan));
	for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++) {
		if (!strncmp(tag, verbs[i], strlen(verbs[i]))) list_table('?', "");
	}
	next_utility(plan, text, is_shared, context, parameters, environment, receiver, completion);
}

static void watch_tables(void) {
	next_utility = ProcessUtility_hook ? ProcessUtility_hook : standard_ProcessUtility;
	ProcessUtility_hook = note_utility;
	next_check = ExecutorCheckPerms_hook;
	ExecutorCheckPerms_hook = note_tables;
}
