package dumps

import (
	"fmt"
	"math"
	"os"
	"runtime/debug"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/rawbson"
)

// The model holds a dump in memory, where a small document takes ten times its size. So the limit
// is on an estimate of that memory, from one pass over the files.
const (
	// defaultMemory is the limit, unless GOMEMLIMIT sets another.
	defaultMemory = 2560 << 20
	// The model's bytes for each value, and for each document in each index.
	perValue, perIndexEntry = 40, 160
	// withGarbage is the factor by which Go's collector lets the heap grow.
	withGarbage = 2
	maxDepth    = 200 // a deeper document is refused when it is loaded
)

// checkMemory refuses a dump that is too large before any of it is in memory.
func checkMemory(files []dumpFile) error {
	limit := debug.SetMemoryLimit(-1)
	if limit == math.MaxInt64 {
		limit = defaultMemory
	}
	left := limit / withGarbage
	for _, f := range files {
		if left -= memoryOf(f.path, left); left < 0 {
			return fmt.Errorf("%s: the dump needs more memory than the limit of %d MiB; "+
				"select less with mongodump --collection or --query, or raise the limit with GOMEMLIMIT", f.path, limit>>20)
		}
	}
	return nil
}

// memoryOf estimates what a collection takes, until that exceeds the limit. It leaves every other
// error to the loading, which describes it.
func memoryOf(path string, limit int64) (memory int64) {
	if info, err := os.Stat(path); err == nil && info.Size() > limit {
		return info.Size()
	}
	file, err := open(path)
	if err != nil {
		return 0
	}
	defer file.Close()
	meta, _ := readMetadata(path)
	for raw := []byte(nil); memory <= limit; {
		if raw, err = readRaw(file, raw); err != nil {
			break
		}
		memory += int64(len(raw) + perValue*valuesIn(raw, 0) + perIndexEntry*max(1, len(meta.Indexes)))
	}
	return memory
}

// valuesIn counts the values of a document or an array, at any depth.
func valuesIn(raw []byte, depth int) int {
	var room rawbson.Room
	elements, _ := room.Elements(raw)
	values := len(elements)
	for _, element := range elements {
		if kind := element.Value.Type; (kind == bson.TypeEmbeddedDocument || kind == bson.TypeArray) && depth < maxDepth {
			values += valuesIn(element.Value.Value, depth+1)
		}
	}
	return values
}
