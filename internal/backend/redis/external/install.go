package external

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
)

var errUnavailable = errors.New("a real Redis is not available")

const minMajor = 7 // of Redis and Valkey, for PEXPIRETIME

var version = regexp.MustCompile(` v=(\d+)\.`)

// Installed returns nil if a supported server is installed, or else an error that says why not.
func Installed() error {
	_, err := Locate()
	return err
}

// Locate returns the path of a supported server, or says how to install one.
func Locate() (program string, err error) {
	if runtime.GOOS != "linux" {
		return "", fmt.Errorf("%w on %s: run the test on Linux, or use the embedded one, simredis.New",
			errUnavailable, runtime.GOOS)
	}
	names, where := []string{"redis-server", "valkey-server"}, "on PATH"
	if given := os.Getenv("FENCEPOST_REDIS_SERVER"); given != "" {
		names, where = []string{given}, "at "+given
	}
	for _, name := range names {
		if program, err = exec.LookPath(name); err != nil {
			continue
		}
		output, _ := exec.Command(program, "--version").Output()
		if match := version.FindSubmatch(output); match != nil {
			if major, _ := strconv.Atoi(string(match[1])); major >= minMajor {
				return filepath.Abs(program)
			}
		}
	}
	return "", fmt.Errorf("%w: no redis-server or valkey-server of version %d or later %s: install one "+
		"(apt-get install redis-server), or set FENCEPOST_REDIS_SERVER to its path", errUnavailable, minMajor, where)
}
