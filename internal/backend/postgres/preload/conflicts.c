// Appended to lockstep.c. Finds the places at which another session could cause a serialization
// failure, and raises one there on demand. The server then aborts the transaction as it always does.
//
// It reads each plan as text, since the layout of plans differs between releases.

struct query { int operation; void *plan; const char *text; }; // the start of a QueryDesc
typedef void executor_start(struct query *, int flags);

extern executor_start *ExecutorStart_hook __attribute__((weak));
extern executor_start standard_ExecutorStart __attribute__((weak));
extern int XactIsoLevel __attribute__((weak));
extern bool XactReadOnly __attribute__((weak)), XactDeferrable __attribute__((weak));
extern char *nodeToString(const void *) __attribute__((weak));
extern void pfree(void *) __attribute__((weak));
extern char get_rel_relkind(uint32_t) __attribute__((weak));
extern char get_rel_persistence(uint32_t) __attribute__((weak));
extern bool errstart(int level, const char *domain) __attribute__((weak));
extern int errcode(int) __attribute__((weak));
extern int errmsg(const char *, ...) __attribute__((weak));
extern void errfinish(const char *file, int line, const char *function) __attribute__((weak));

#define REPEATABLE_READ 2
#define SERIALIZABLE 3
#define XACT_EVENT_COMMIT 0
#define XACT_EVENT_ABORT 2
#define EXPLAIN_ONLY 1
#define FIRST_USER_OID 16384
#define ROW_SHARE_LOCK 2
#define ROW_EXCLUSIVE_LOCK 3
#define ERROR 21
#define SQLSTATE_40001 (4 | 1 << 24)
#define MAX_TABLES 256

static executor_start *next_start;

// What the current transaction has done to tables that other sessions can change.
static struct {
	bool has_read, has_written;
	int count;
	uint32_t locked[MAX_TABLES]; // those in which it may have locked or written rows
	char *aborted;               // the text of the statement that has failed, or NULL
	enum conflict aborted_by;
} transaction;

static void fail_to_serialize(enum conflict kind) {
	errstart(ERROR, NULL);
	errcode(SQLSTATE_40001);
	errmsg("could not serialize access due to %s",
		kind == OF_ROWS ? "concurrent update" : "read/write dependencies among transactions");
	errfinish("conflicts.c", 0, __func__);
}

// may_fail marks a place. It does not return if the turn asks for an abort. text may be NULL.
static void may_fail(enum conflict kind, const char *text) {
	conflict = kind;
	if (!turn.abort) return;
	turn.abort = false;
	free(transaction.aborted);
	transaction.aborted = text ? strdup(text) : NULL;
	transaction.aborted_by = kind;
	fail_to_serialize(kind);
}

// next_field moves behind the next field of a name, and returns its number, or else -1.
static long long next_field(char **text, const char *name) {
	char *field = strstr(*text, name);
	return field ? strtoll(field + strlen(name), text, 10) : -1;
}

// is_transition_table takes the text behind a :relid. The transition table of a trigger has the ID
// of its table, but none of the fields that follow in a real one, such as the lock mode.
static bool is_transition_table(const char *rest) {
	return strncmp(rest, " :relkind ", strlen(" :relkind ")) && strncmp(rest, " :inh ", strlen(" :inh "));
}

static bool is_shared_table(uint32_t oid) {
	if (oid < FIRST_USER_OID) return false;
	char kind = get_rel_relkind(oid);
	return (kind == 'r' || kind == 'p') && get_rel_persistence(oid) != 't';
}

// note_locked reports whether the table is new to the transaction.
static bool note_locked(uint32_t table) {
	for (int i = 0; i < transaction.count; i++) {
		if (transaction.locked[i] == table) return false;
	}
	if (transaction.count == MAX_TABLES) return false;
	transaction.locked[transaction.count++] = table;
	return true;
}

// note_plan returns the conflict that a statement can meet.
static enum conflict note_plan(char *plan) {
	// These are UPDATE, DELETE and MERGE, and ON CONFLICT with either action.
	bool changes = strstr(plan, " :operation 2 ") || strstr(plan, " :operation 4 ") || strstr(plan, " :operation 5 ");
	bool upserts = strstr(plan, " :onConflictAction 1 ") || strstr(plan, " :onConflictAction 2 ");
	bool touches = false, contends = false;
	for (long long table; (table = next_field(&plan, " :relid ")) >= 0;) {
		if (is_transition_table(plan) || !is_shared_table(table)) continue;
		int lock = next_field(&plan, " :rellockmode ");
		if (lock < 0) break; // since 16, a list of permissions repeats the tables
		touches = true;
		transaction.has_read |= lock < ROW_EXCLUSIVE_LOCK || changes;
		transaction.has_written |= lock == ROW_EXCLUSIVE_LOCK;
		// Later statements on the table may meet only rows that the transaction already owns.
		if (lock >= ROW_SHARE_LOCK && note_locked(table)) contends |= lock == ROW_SHARE_LOCK || changes || upserts;
	}
	// A cycle of dependencies needs a read, so a transaction that only inserts is in none.
	if (XactIsoLevel == SERIALIZABLE && touches && transaction.has_read) return OF_DEPENDENCIES;
	return contends ? OF_ROWS : NO_CONFLICT;
}

// start_statement also sees the statements of functions, triggers and foreign keys.
static void start_statement(struct query *query, int flags) {
	next_start(query, flags);
	if (XactIsoLevel < REPEATABLE_READ || (XactReadOnly && XactDeferrable) || (flags & EXPLAIN_ONLY)) return;
	// ROLLBACK TO SAVEPOINT keeps the snapshot, so the same statement meets the same conflict.
	if (transaction.aborted && query->text && !strcmp(transaction.aborted, query->text)) fail_to_serialize(transaction.aborted_by);
	char *plan = nodeToString(query->plan);
	enum conflict kind = note_plan(plan);
	pfree(plan);
	if (kind != NO_CONFLICT) may_fail(kind, query->text);
}

// A commit fails only for a pivot, which has both read and written.
static void end_transaction(int event, void *unused) {
	if (event == XACT_EVENT_COMMIT || event == XACT_EVENT_ABORT) {
		free(transaction.aborted);
		memset(&transaction, 0, sizeof transaction);
	}
	if (event != XACT_EVENT_PRE_COMMIT || XactIsoLevel != SERIALIZABLE) return;
	if (transaction.has_read && transaction.has_written && GetTopTransactionIdIfAny()) may_fail(OF_DEPENDENCIES, NULL);
}

static void watch_conflicts(void) {
	next_start = ExecutorStart_hook ? ExecutorStart_hook : standard_ExecutorStart;
	ExecutorStart_hook = start_statement;
	RegisterXactCallback(end_transaction, NULL);
}
