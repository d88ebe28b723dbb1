package twins

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

// foundWithRedis97 lists the kept plans that find their bugs only with go-redis 9.7. A library is
// part of the program under test: these count its locks, or rely on its timing.
var foundWithRedis97 = []string{
	"092acc55.txt", "20d5d60f.txt", "4262e6a3.txt", "57c0fda0.txt", "898894ef.txt", "97d001ce.txt",
	"9f1be32e.txt", "c31f9dc5.txt", "e4b72511.txt",
}

// needsOlderRedis reports whether a kept plan is left to ".ci/run older-plans", which holds
// go-redis at that version.
func needsOlderRedis(path string) bool {
	return slices.Contains(foundWithRedis97, filepath.Base(path)) && !strings.HasPrefix(redis.Version(), "9.7.")
}
