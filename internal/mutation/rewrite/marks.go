package rewrite

import (
	"errors"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
)

// MarkCall is what edits call to say that the program comes by, with a number from 0 to 65535, if
// the Target is Watched.
const MarkCall = "markMutation"

// mostMarks is how many numbers there are.
const mostMarks = 1 << 16

var marks [mostMarks]atomic.Bool

// Mark notes a number.
func Mark(number int) { marks[number].Store(true) }

// Marked lists the numbers that were noted since it was called last, in order.
func Marked() (numbers []int) {
	for i := range marks {
		if marks[i].Load() {
			marks[i].Store(false)
			numbers = append(numbers, i)
		}
	}
	return numbers
}

// MarksFile is the environment variable with the path of the file into which watched tests write
// the numbers that they note, for ReadMarks.
const MarksFile = "FENCEPOST_MARKS"

// markingTests is what notes numbers in packages that cannot import this one. It writes each once.
// It avoids typed atomics, at which the deterministic runtime would switch goroutines.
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

// ReadMarks reads the numbers from a file that watched tests have written. There is none if they
// noted none.
func ReadMarks(path string) (numbers []int, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, word := range strings.Fields(string(text)) {
		n, wrong := strconv.Atoi(word)
		numbers, err = append(numbers, n), errors.Join(err, wrong)
	}
	return numbers, err
}
