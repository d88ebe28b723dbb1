// Appended to lockstep.c. Seeds the sources of randomness that setseed() does not reach: the global
// generator (array_shuffle, TABLESAMPLE), OpenSSL (uuidv4, uuidv7, pgcrypto) and libuuid.

extern uint64_t pg_global_prng_state[2] __attribute__((weak)); // since 15

static uint64_t random_state;

// SplitMix64.
static uint64_t next_random(void) {
	uint64_t z = random_state += 0x9e3779b97f4a7c15;
	z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
	z = (z ^ z >> 27) * 0x94d049bb133111eb;
	return z ^ z >> 31;
}

static void reseed(uint64_t seed) {
	random_state = seed ^ salt;
	if (MAJOR < 15) {
		srandom(next_random());
		return;
	}
	pg_global_prng_state[0] = next_random();
	pg_global_prng_state[1] = next_random();
}

int RAND_bytes(unsigned char *bytes, int count) {
	if (!simulated()) return syscall(SYS_getrandom, bytes, count, 0) == count;
	// uuidv7 asks for 8 bytes. It remembers its last time, which a later run must not see.
	if (MAJOR >= 18 && count == 8 && slot) remembers_time = true;
	for (int i = 0; i < count; i++) bytes[i] = next_random();
	return 1;
}

static void set_version(unsigned char uuid[16], int version) {
	uuid[6] = (uuid[6] & 0x0f) | version << 4;
	uuid[8] = (uuid[8] & 0x3f) | 0x80;
}

void uuid_generate_random(unsigned char uuid[16]) {
	RAND_bytes(uuid, 16);
	set_version(uuid, 4);
}

// Version 1 of RFC 9562. The node is random, since many sessions share an instant of virtual time.
void uuid_generate_time(unsigned char uuid[16]) {
	static const int shifts[] = {24, 16, 8, 0, 40, 32, 56, 48};
	static uint64_t last;
	uint64_t now = shared->now * 10 + 0x01b21dd213814000; // in 100 ns since 1582
	last = now > last ? now : last + 1;
	remembers_time = true;
	RAND_bytes(uuid, 16);
	for (int i = 0; i < 8; i++) uuid[i] = last >> shifts[i];
	set_version(uuid, 1);
}
