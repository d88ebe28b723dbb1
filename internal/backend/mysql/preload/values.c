// The values that a server makes up: random bytes, UUIDs and AUTO_INCREMENT.

int RAND_bytes(unsigned char *to, int size) {
	if (!me) return REAL(RAND_bytes)(to, size);
	for (int i = 0; i < size; i++) {
		shared->random = shared->random * 6364136223846793005u + 1; // Knuth's multiplier
		to[i] = shared->random >> 56;
	}
	return 1;
}

// binary_uuid makes a UUID of version 1. The server's own has the machine's address, and remembers
// the times of earlier runs.
static void binary_uuid(unsigned char *to) {
	const uint64_t ticks_before_1970 = 0x01b21dd213814000;
	uint64_t t = shared->wall / 100 + ticks_before_1970;
	if (t <= shared->uuid_time) t = shared->uuid_time + 1;
	shared->uuid_time = t;
	uint64_t halves[] = {
		htobe64(t << 32 | (t >> 16 & 0xffff0000) | 0x1000 | t >> 48),
		htobe64(1ull << 63 | shared->uuid_node >> 2),
	};
	memcpy(to, halves, sizeof halves);
}

static void *text_uuid(void *string) {
	unsigned char bytes[16];
	char text[37], *end = text;
	binary_uuid(bytes);
	for (int i = 0; i < 16; i++) {
		if (i == 4 || i == 6 || i == 8 || i == 10) *end++ = '-';
		end += sprintf(end, "%02x", bytes[i]);
	}
	server.copy_string(string, text, end - text, *server.system_charset);
	return string;
}

static int find_word(const uint64_t *table, uint64_t value) {
	for (int i = 1; i < 128; i++) {
		if (table[i] == value) return i;
	}
	refuse("InnoDB's tables have an unknown layout of", "AUTO_INCREMENT");
	return 0;
}

// set_counter does what ALTER TABLE ... AUTO_INCREMENT would, which takes milliseconds in MySQL.
// The first call must give a table the value that it has, and so shows where InnoDB keeps the next
// value and the last logged one.
static void set_counter(const char *name, uint64_t value) {
	static int next, logged;
	uint64_t *table = server.open_table(name, false, false, 0);
	if (!table) refuse("InnoDB does not find", name);
	if (!next) {
		next = find_word(table, value);
		logged = find_word(table, value - 1);
	}
	table[next] = value;
	table[logged] = value - 1;
	server.close_table(table, false, false);
}

// apply_values runs when an idle connection gets a turn.
static void apply_values(void) {
	if (shared->short_uuid) {
		*server.next_short_uuid = shared->short_uuid;
		shared->short_uuid = 0;
	}
	if (shared->counter) {
		set_counter(shared->input, shared->counter);
		shared->counter = 0;
		shared->input_size = 0;
	}
}
