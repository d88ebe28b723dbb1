// Package testserver starts real servers for tests, from Debian's packages, on loopback and in a
// temporary directory.
//
// If a server is not installed, the test is skipped with a message that names the package. With
// CI=true it fails instead, because a skip would hide that nothing was checked.
package testserver

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// find returns the path of a program, or skips or fails the test.
func find(t testing.TB, program, debianPackage string, folders ...string) string {
	t.Helper()
	for _, folder := range folders {
		matches, _ := filepath.Glob(filepath.Join(folder, program))
		if len(matches) > 0 {
			return matches[len(matches)-1]
		}
	}
	if path, err := exec.LookPath(program); err == nil {
		return path
	}
	message := fmt.Sprintf("%s is not installed: apt-get install %s", program, debianPackage)
	if os.Getenv("CI") == "true" {
		t.Fatal(message)
	}
	t.Skip(message)
	return ""
}

// freePort returns a port that was just free. It is below the ephemeral range, where other
// connections could take it, and so is the Redis Cluster bus port, 10,000 higher.
func freePort(t testing.TB) string {
	t.Helper()
	for range 100 {
		port := strconv.Itoa(10_000 + rand.IntN(10_000))
		if listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", port)); err == nil {
			_ = listener.Close()
			return port
		}
	}
	t.Fatal("no port is free")
	return ""
}

// run starts the server, waits until it has printed that it is ready, and stops it at the end of
// the test.
func run(t testing.TB, command *exec.Cmd, ready string) {
	t.Helper()
	out, err := command.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	command.Stderr = command.Stdout
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	started, ended := make(chan struct{}), make(chan struct{})
	var log strings.Builder
	go func() {
		defer close(ended)
		lines := bufio.NewScanner(out)
		for waiting := true; lines.Scan(); {
			if !waiting {
				continue
			}
			fmt.Fprintln(&log, lines.Text())
			if strings.Contains(lines.Text(), ready) {
				waiting = false
				close(started)
			}
		}
		_, _ = io.Copy(io.Discard, out)
	}()
	t.Cleanup(func() {
		_ = command.Process.Signal(os.Interrupt)
		<-ended
		_ = command.Wait()
	})
	select {
	case <-started:
	case <-ended:
		t.Fatalf("%s ended before it was ready:\n%s", filepath.Base(command.Path), log.String())
	}
}

// tempDir returns a directory that another user can own, unlike t.TempDir.
func tempDir(t testing.TB) string {
	t.Helper()
	folder, err := os.MkdirTemp("", "fencepost-server-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(folder) })
	return folder
}
