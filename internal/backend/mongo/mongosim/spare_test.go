package mongosim

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/store"
)

func numbered(t testing.TB, seed uint64, documents int) *Server {
	s := New(Options{Seed: seed})
	run(t, s, createIndexes(store.Index{Name: "x", Keys: doc("x", 1)}))
	for i := range documents {
		insert(t, s, doc("_id", i, "x", i%7))
	}
	return s
}

func TestAReusedCopyShowsTheCommittedData(t *testing.T) {
	s, random := numbered(t, 0, 2*largeCollection), rand.New(rand.NewPCG(1, 2))
	write := func() store.Command {
		id := random.IntN(2 * largeCollection)
		if random.IntN(4) == 0 {
			return store.Command{Kind: store.Delete, Filter: doc("_id", id)}
		}
		return set(id, random.IntN(7))
	}
	reused := 0
	for i := range int64(300) {
		reused += len(s.catalog.lookup("db", "c").spares)
		txn := begin(t, s, "a", i)
		for _, read := range []store.Command{{Kind: store.Find}, {Kind: store.Find, Hint: "x"}} {
			read.Collection = "c"
			same(t, must(t, s, txn, read).Documents, run(t, s, read).Documents)
		}
		for range 4 {
			must(t, s, txn, write())
		}
		if random.IntN(2) == 0 {
			commit(t, s, txn)
		}
		s.KillTransactions()
		outside := write()
		outside.Collection = "c"
		run(t, s, outside)
		if i%50 == 0 {
			run(t, s, createIndexes(store.Index{Keys: doc(fmt.Sprint("y", i), 1)}))
		}
	}
	if reused < 250 {
		t.Errorf("only %d of 300 transactions had a spare copy", reused)
	}
}

// The first transaction copies the collection, and is not measured.
func BenchmarkOneUpdateTransaction(b *testing.B) {
	for _, documents := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(documents), func(b *testing.B) {
			s, n := numbered(b, 0, documents), 0
			transact := func() {
				n++
				txn := begin(b, s, "a", int64(n))
				must(b, s, txn, set(n%documents, -n))
				commit(b, s, txn)
			}
			transact()
			for b.Loop() {
				transact()
			}
		})
	}
}
