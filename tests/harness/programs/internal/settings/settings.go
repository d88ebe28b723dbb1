// Package settings cannot be initialized without its environment, so a test that links it must not.
package settings

import (
	"errors"
	"log"
	"os"
	"regexp"
)

// Mode is what the program is to do.
var Mode = required("MODE")

// ErrMode is shared by all processes, so it must be initialized all the same.
var ErrMode = errors.New("unknown mode")

var word = regexp.MustCompile(`^\w+$`)

func required(name string) string {
	value := os.Getenv(name)
	if !word.MatchString(value) {
		log.Fatalf("%s is not set", name)
	}
	return value
}

func init() {
	if Mode == "panic" {
		panic("bad settings")
	}
}
