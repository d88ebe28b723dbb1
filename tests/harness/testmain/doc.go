// Package testmain checks what a test binary can observe of simtest's other OS processes. Its tests
// need a system on which the supervisor starts only after a fatal error.
package testmain
