//go:build fencepost_integration

package servicetest_test

import (
	"bytes"
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"errors"
	"hash"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/bcrypt"
	oldpbkdf2 "golang.org/x/crypto/pbkdf2"
	"golang.org/x/crypto/scrypt"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
)

// inProcess runs a function in one run, under the rules of a plan.
func inProcess(t *testing.T, plan string, run func()) *simtest.Report {
	t.Helper()
	report, err := simtest.Explore(simtest.Options{Plan: plan}, func(w *simtest.World) {
		w.Client("hasher", func(context.Context, *simtest.Process) error {
			run()
			return nil
		})
		w.Finally("nothing else", func() error { return nil })
	})
	if err != nil || len(report.Failures) > 0 {
		t.Fatal(err, report)
	}
	return report
}

// derivedKeys varies each argument of each function once. A result is nil after an error.
func derivedKeys(password []byte) [][]byte {
	salt, other := []byte("sixteen bytes ok"), []byte("another 16 bytes")
	orNil := func(key []byte, _ error) []byte { return key }
	keys := [][]byte{
		orNil(scrypt.Key(password, salt, 3, 1, 1, 16)),
		orNil(scrypt.Key(password, salt, 4, 1, 1, 16)), orNil(scrypt.Key(password, other, 4, 1, 1, 16)),
		orNil(scrypt.Key(password, salt, 8, 1, 1, 16)), orNil(scrypt.Key(password, salt, 4, 2, 1, 16)),
		orNil(scrypt.Key(password, salt, 4, 1, 2, 16)), orNil(scrypt.Key(password, salt, 4, 1, 1, 32)),
		argon2.Key(password, salt, 1, 64, 2, 16), argon2.IDKey(password, salt, 1, 64, 2, 16),
		argon2.IDKey(password, other, 1, 64, 2, 16), argon2.IDKey(password, salt, 2, 64, 2, 16),
		argon2.IDKey(password, salt, 1, 32, 2, 16), argon2.IDKey(password, salt, 1, 64, 1, 16),
		argon2.IDKey(password, salt, 1, 64, 2, 32), argon2.IDKey(other, salt, 1, 64, 2, 16),
		oldpbkdf2.Key(password, salt, 1000, 16, sha256.New), oldpbkdf2.Key(password, salt, 1000, 16, sha512.New),
		oldpbkdf2.Key(password, other, 1000, 16, sha256.New), oldpbkdf2.Key(password, salt, 1000, 24, sha256.New),
		orNil(pbkdf2.Key(sha256.New, string(password), salt, 1001, 16)), orNil(pbkdf2.Key(sha256.New, string(password), salt, 1001, 0)),
	}
	copies := make([][]byte, len(keys))
	for i, key := range keys {
		copies[i] = bytes.Clone(key)
		clear(key) // as a careful program does
	}
	return copies
}

func TestCachedKeysAreTrueAndLeaveTheRunAlone(t *testing.T) {
	password := []byte(rand.Text()) // the first run finds nothing in the cache
	want := derivedKeys(password)
	var schedules []uint64
	for range 2 {
		var got [][]byte
		report := inProcess(t, "\n", func() { got = derivedKeys(password) })
		if !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("got %x, want %x", got, want)
		}
		schedules = append(schedules, report.Journal.Goroutines.Checksum)
	}
	if schedules[0] != schedules[1] {
		t.Error("the run that fills the cache has another schedule than its replay")
	}
}

// countedHash counts its digests.
type countedHash struct {
	hash.Hash
	sums *atomic.Int64
}

func (h countedHash) Sum(to []byte) []byte {
	h.sums.Add(1)
	return h.Hash.Sum(to)
}

func TestAKeyIsDerivedOnce(t *testing.T) {
	const iterations = 1000
	password := rand.Text()
	for i, c := range []struct {
		plan     string
		computes bool
	}{{"\n", true}, {"\n", false}} {
		var sums atomic.Int64
		inProcess(t, c.plan, func() {
			pbkdf2.Key(func() hash.Hash { return countedHash{sha256.New(), &sums} }, password, []byte("salt"), iterations, 16)
		})
		if (sums.Load() >= iterations) != c.computes {
			t.Errorf("run %d has computed %d digests", i+1, sums.Load())
		}
	}
}

// secrets is what a program generates for one user.
type secrets struct{ hash, salt, key string }

func generateSecrets() (secrets, error) {
	hashed, hashErr := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	salt := make([]byte, 16)
	rand.Read(salt)
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		return secrets{}, err
	}
	generated := secrets{string(hashed), string(salt), string(x509.MarshalPKCS1PrivateKey(key))}
	return generated, errors.Join(hashErr, key.Validate(), bcrypt.CompareHashAndPassword(hashed, []byte("secret")))
}

func TestSaltsAndKeysDifferWithinARunAndIgnoreOtherRandomNumbers(t *testing.T) {
	generate := func(shift int) (all [2]secrets) {
		inProcess(t, "\n", func() {
			for i := range all {
				for range shift {
					rand.Text()
				}
				var err error
				if all[i], err = generateSecrets(); err != nil {
					t.Error(err)
				}
			}
		})
		return all
	}
	plain := generate(0)
	if one, two := plain[0], plain[1]; one.hash == two.hash || one.salt == two.salt || one.key == two.key {
		t.Errorf("two users share a secret: %q", plain)
	}
	if generate(3) != plain {
		t.Error("other random numbers have shifted the salts")
	}
	if err := bcrypt.CompareHashAndPassword([]byte(plain[1].hash), []byte("secret")); err != nil {
		t.Error("outside the simulation:", err)
	}
	if bcrypt.CompareHashAndPassword([]byte(plain[1].hash), []byte("wrong")) == nil {
		t.Error("a wrong password is accepted")
	}
}

// No salt repeats within a run, so a table needs as many hashes as its longest run has tries.
func TestAWholeTableNeedsFewHashes(t *testing.T) {
	const most = 30
	var hashes sync.Map
	var calls, distinct atomic.Int64
	signUp := onRedis(func(db *redis.Client, r *http.Request) error {
		hashed, err := bcrypt.GenerateFromPassword([]byte(r.URL.Path), bcrypt.MinCost)
		if err != nil {
			return err
		}
		calls.Add(1)
		if _, known := hashes.LoadOrStore(string(hashed), true); !known {
			distinct.Add(1)
		}
		return db.SetNX(r.Context(), strings.TrimPrefix(r.URL.Path, "/"), hashed, 0).Err()
	}, "/ada")
	report, err := servicetest.Explore(simtest.Options{}, signUp)
	if err != nil || len(report.Failures) > 0 {
		t.Fatal(err, report)
	}
	if distinct.Load() > most || calls.Load() < 200 {
		t.Errorf("%d of %d hashes are distinct", distinct.Load(), calls.Load())
	}
}

// BenchmarkHashCost runs a whole table at bcrypt's lowest cost, and at its default.
func BenchmarkHashCost(b *testing.B) {
	for _, cost := range []int{bcrypt.MinCost, bcrypt.DefaultCost} {
		b.Run(strconv.Itoa(cost), func(b *testing.B) {
			for b.Loop() {
				password := []byte(rand.Text()) // so that the cache has nothing of an earlier table
				signUp := onRedis(func(db *redis.Client, r *http.Request) error {
					hashed, err := bcrypt.GenerateFromPassword(password, cost)
					if err != nil {
						return err
					}
					return db.SetNX(r.Context(), strings.TrimPrefix(r.URL.Path, "/"), hashed, 0).Err()
				}, "/ada", "/bob")
				report, err := servicetest.Explore(simtest.Options{}, signUp)
				if err != nil || len(report.Failures) > 0 {
					b.Fatal(err, report)
				}
			}
		})
	}
}
