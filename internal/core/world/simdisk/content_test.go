package simdisk

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func sparse(data []byte) *content {
	c := &content{size: int64(len(data))}
	c.write(0, data)
	return c
}

func dense(c content) (data []byte) {
	for number := int64(0); number*pageSize < c.size; number++ {
		data = append(data, c.page(number)[:]...)
	}
	return data[:c.size]
}

// applyAll is content.apply on plain bytes.
func applyAll(data []byte, changes []change) []byte {
	data = slices.Clone(data)
	for _, c := range changes {
		size := c.sizeAfter(int64(len(data)))
		data = append(data, make([]byte, size)...)[:size]
		copy(data[c.offset:], c.data)
	}
	return data
}

func TestSparseContentEqualsPlainBytesInMemoryAndInAFile(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	random, c, want := rand.New(rand.NewPCG(1, 0)), content{}, []byte(nil)
	for i := range 500 {
		next := []change{randomWrite(random, random.Int64N(40*pageSize), random.IntN(3))}
		if random.IntN(8) == 0 {
			next[0].data = nil
		}
		old := c.clone()
		c.apply(next)
		want = applyAll(want, next)
		stored := c.store(file, &old)
		read, err := readContent(file)
		if stored != nil || err != nil || !bytes.Equal(dense(c), want) || !bytes.Equal(dense(read), want) {
			t.Fatalf("the content differs after change %d: %v, %v", i, stored, err)
		}
	}
}

func TestAPreallocatedLogTakesMemoryOnlyForItsRecords(t *testing.T) {
	log := content{}
	log.apply([]change{{offset: 1 << 40}, write(0, "synced"), {1 << 30, make([]byte, 1<<20)}})
	left := newChooser(NamesSurvive).survivor(&log, []change{write(1<<35, "lost")})
	if left.size != 1<<40 || len(left.pages) != 1 {
		t.Errorf("%d bytes in %d pages", left.size, len(left.pages))
	}
}
