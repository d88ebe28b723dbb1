package overlay

// The patches through which functions that are slow on purpose reach the cache of
// _std/runtime/sim_costly.go. Each names its whole signature, so it cannot misread an argument.

const xCrypto = "golang.org/x/crypto"

func costlyEdits() map[string][]edit {
	return map[string][]edit{
		"crypto/pbkdf2/pbkdf2.go": {replace("return pbkdf2.Key(fh,", "return simKey(pbkdf2.Key, fh,")},
		"crypto/rsa/rsa.go":       {replace("k, err := rsa.GenerateKey(", "k, err := simGenerateKey(")},
	}
}

// After a failure, bcrypt and scrypt go on to compute their error. Both fail before any work.
var cachedBcrypt = []edit{importRuntime, replace("func bcrypt(password []byte, cost int, salt []byte) ([]byte, error) {",
	`§ if simrt.SimCaches() { simHash := simrt.SimCached("bcrypt", []int{cost}, [][]byte{password, salt}, `+
		`func() []byte { simHash, _ := bcrypt(password, cost, salt); return simHash }); `+
		`if simHash != nil { return simHash, nil } };`)}

var cachedScrypt = []edit{importRuntime, replace("func Key(password, salt []byte, N, r, p, keyLen int) ([]byte, error) {",
	`§ if simrt.SimCaches() { simKey := simrt.SimCached("scrypt", []int{N, r, p, keyLen}, [][]byte{password, salt}, `+
		`func() []byte { simKey, _ := Key(password, salt, N, r, p, keyLen); return simKey }); `+
		`if simKey != nil { return simKey, nil } };`)}

var cachedPBKDF2 = []edit{importRuntime, replace("func Key(password, salt []byte, iter, keyLen int, h func() hash.Hash) []byte {",
	`§ if simrt.SimCaches() && iter >= simrt.SimCostlyIterations { `+
		`return simrt.SimCached("pbkdf2", []int{iter, keyLen}, [][]byte{password, salt, h().Sum(nil)}, `+
		`func() []byte { return Key(password, salt, iter, keyLen, h) }) };`)}

// cachedArgon2 computes outside the simulation, since its goroutines would change the schedule of
// the first run only. It waits for one goroutine instead, so that others can still run meanwhile.
// A call that would panic or allocate a huge block stays inside, where that ends only its process.
var cachedArgon2 = []edit{importRuntime, replace(
	"func deriveKey(mode int, password, salt, secret, data []byte, time, memory uint32, threads uint8, keyLen uint32) []byte {",
	`§ if simrt.SimCaches() && time > 0 && threads > 0 && keyLen > 0 && keyLen < simrt.SimHugeAllocation && memory < simrt.SimHugeAllocation>>10 { `+
		`var simLanes sync.WaitGroup; simLanes.Add(1); go simLanes.Done(); simLanes.Wait(); `+
		`return simrt.SimCached("argon2", []int{mode, int(time), int(memory), int(threads), int(keyLen)}, `+
		`[][]byte{password, salt, secret, data}, func() (simKey []byte) { `+
		`simrt.SimOutside(func() { simKey = deriveKey(mode, password, salt, secret, data, time, memory, threads, keyLen) }); `+
		`return simKey }) };`)}
