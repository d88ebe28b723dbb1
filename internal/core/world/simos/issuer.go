package simos

import (
	"regexp"
	"runtime"
	"strconv"
	"strings"
)

var (
	ownNumber = regexp.MustCompile(`^goroutine (\d+)`)
	// Up to version 8, go-redis starts a goroutine for each command, and waits for it.
	parentNumber = regexp.MustCompile(`^created by \S+/redis\S+\.withConn in goroutine (\d+)`)
)

// Issuer takes the stack of the calling goroutine, which sends a command. It returns the number and
// the stack of the goroutine whose command that is. Issuer is costly.
func Issuer(stack []uintptr) (goroutine uint64, _ []uintptr) {
	defer SuspendCount()()
	dump := ownDump()
	number := parentNumber.FindStringSubmatch(dump[max(0, strings.LastIndex(dump, "created by ")):])
	if p := Current(); number != nil && p != nil {
		stack = p.waitingFor(stack)
	} else {
		number = ownNumber.FindStringSubmatch(dump)
	}
	goroutine, _ = strconv.ParseUint(number[1], 10, 64) // it has only digits
	return goroutine, stack
}

// ownDump is debug.Stack with a buffer that fits a driver's deep stack. That function starts with a
// small one, and walks the stack again each time that it has doubled it.
func ownDump() string {
	for size := 16 << 10; ; size *= 2 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, false); n < size {
			return string(buffer[:n])
		}
	}
}
