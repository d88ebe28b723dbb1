package simdisk

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func write(offset int64, text string) change { return change{offset, []byte(text)} }

func survivor(o Outcome, durable []byte, changes []change) []byte {
	return dense(newChooser(o).survivor(sparse(durable), changes))
}

func TestTheTypicalOutcomes(t *testing.T) {
	long := strings.Repeat("x", 3*sector)
	for _, c := range []struct {
		name, durable string
		changes       []change
		want          [RandomOutcomes]string
	}{
		{"a replaced content", "old", []change{{}, write(0, "new")}, [...]string{"old", "", ""}},
		{"two records", "", []change{write(0, "one\n\n"), write(5, "two\n\n\n")}, [...]string{"", "", "one\n\ntwo"}},
		{"an aligned record", "abcd", []change{write(4, "efgh")}, [...]string{"abcd", "abcd", "abcd"}},
		{"a long append", "a", []change{write(1, long)}, [...]string{"a", "a", "a" + long[:2*sector-1]}},
		{"an overwrite in one sector", "abc", []change{write(1, "XY")}, [...]string{"abc", "abc", "abc"}},
		{"a new size", "abc", []change{{offset: 1}}, [...]string{"abc", "a", "a"}},
	} {
		for o, want := range c.want {
			if got := survivor(Outcome(o), []byte(c.durable), c.changes); string(got) != want {
				t.Errorf("%s, outcome %d: got %q, want %q", c.name, o, got, want)
			}
		}
	}
}

func randomWrite(random *rand.Rand, offset int64, value int) change {
	return change{offset, bytes.Repeat([]byte{byte(value)}, 1+random.IntN(3*sector))}
}

func TestALogKeepsAPrefixThatHoldsAllThatWasSynced(t *testing.T) {
	sizes := map[int]bool{}
	for seed := range uint64(500) {
		random, durable := rand.New(rand.NewPCG(seed, 0)), []byte("synced")
		changes, size := []change(nil), int64(len(durable))
		for i := range 4 {
			changes = append(changes, randomWrite(random, size, i+1))
			size = changes[i].end()
		}
		got := survivor(Outcome(seed), durable, changes)
		if !bytes.HasPrefix(got, durable) || !bytes.HasPrefix(applyAll(durable, changes), got) {
			t.Fatalf("seed %d: %v", seed, got)
		}
		sizes[len(got)] = true
	}
	if len(sizes) < 100 {
		t.Errorf("only %d different outcomes", len(sizes))
	}
}

func TestEverySectorIsOneThatTheCacheOnceHeld(t *testing.T) {
	const size = 8 * sector
	reordered := false
	for seed := range uint64(500) {
		random, durable := rand.New(rand.NewPCG(seed, 0)), make([]byte, size)
		var changes []change
		for i := range 4 {
			changes = append(changes, randomWrite(random, random.Int64N(5*sector), i+1))
		}
		got := survivor(Outcome(seed), durable, changes)
		if len(got) != size {
			t.Fatalf("seed %d: %d bytes", seed, len(got))
		}
		for at := 0; at < size; at += sector {
			held := false
			for n := range len(changes) + 1 {
				held = held || bytes.Equal(got[at:at+sector], applyAll(durable, changes[:n])[at:at+sector])
			}
			if !held {
				t.Fatalf("seed %d: the sector at %d never was %v", seed, at, got[at:at+sector])
			}
		}
		reordered = reordered || slices.Contains(got, 4) && got[changes[0].offset] == 0
	}
	if !reordered {
		t.Error("no later write has overtaken an earlier one")
	}
}

func TestAFailedSyncLosesItsWritesForGood(t *testing.T) {
	f := &file{writer: &Disk{}, durable: *sparse([]byte("ab")), changes: []change{write(2, "cd")}}
	f.syncFailed()
	if got := applyAll(dense(f.durable), append(f.changes, write(4, "ef"))); string(got) != "ab\x00\x00ef" {
		t.Errorf("got %q", got)
	}
}

func TestASyncCommitsOnlyWhatItsFolderNeeds(t *testing.T) {
	s := &Storage{}
	d := s.Disk("a")
	for _, n := range []nameChange{{to: "/x"}, {to: "/x/tmp"}, {to: "/y/other"}, {from: "/x/tmp", to: "/z/final"}, {to: "/x/later"}} {
		d.renamed(n)
	}
	s.syncFolder("/z")
	if len(s.names) != 2 || s.names[0].to != "/y/other" || s.names[1].to != "/x/later" {
		t.Errorf("not durable: %v", s.names)
	}
}
