package simos

import (
	"regexp"
	"runtime/debug"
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
	dump := string(debug.Stack())
	number := parentNumber.FindStringSubmatch(dump[max(0, strings.LastIndex(dump, "created by ")):])
	if p := Current(); number != nil && p != nil {
		stack = p.waitingFor(stack)
	} else {
		number = ownNumber.FindStringSubmatch(dump)
	}
	goroutine, _ = strconv.ParseUint(number[1], 10, 64) // it has only digits
	return goroutine, stack
}
