package rewrite

import (
	"errors"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
)

// MarkCall is the function that edits call to record coverage, with a number from 0 to 65535. It
// exists if the Target is Watched.
const MarkCall = "markMutation"

const maxMarks = 1 << 16

var marks [maxMarks]atomic.Bool

// Mark records a number.
func Mark(number int) { marks[number].Store(true) }

// Marked returns the numbers recorded since the last call, in ascending order.
func Marked() (numbers []int) {
	for i := range marks {
		if marks[i].Load() {
			marks[i].Store(false)
			numbers = append(numbers, i)
		}
	}
	return numbers
}

// MarksFile is the environment variable with the path to which a Watched test binary writes its
// marks, for ReadMarks.
const MarksFile = "FENCEPOST_MARKS"

// markingTests is Mark for packages that cannot import this one. It writes each number once. It
// avoids typed atomics, at which the deterministic runtime would switch goroutines.
const markingTests = `import (
	markingAtomic "sync/atomic"
	markingNumber "strconv"
)

var %[1]s = func() func(int) {
	var marked [%[2]d]uint32
	file, err := environment.OpenFile(environment.Getenv(%[3]q), environment.O_APPEND|environment.O_CREATE|environment.O_WRONLY, 0o600)
	return func(n int) {
		if err == nil && markingAtomic.LoadUint32(&marked[n]) == 0 && markingAtomic.SwapUint32(&marked[n], 1) == 0 {
			_, _ = file.WriteString(markingNumber.Itoa(n) + " ")
		}
	}
}()
`

// ReadMarks reads the marks of a test binary. A missing file means none.
func ReadMarks(path string) (numbers []int, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, word := range strings.Fields(string(text)) {
		n, parseErr := strconv.Atoi(word)
		numbers, err = append(numbers, n), errors.Join(err, parseErr)
	}
	return numbers, err
}
