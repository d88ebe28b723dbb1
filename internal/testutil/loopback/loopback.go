// Package loopback runs a test in a network namespace that has no way out, so that a real client
// can reach no real server, whatever the code under test does.
//
// The namespace resembles a developer's machine, since clients behave differently on a bare one. It
// has a network card with the default route, which leads nowhere. Its name server is on loopback,
// as Ubuntu's is, and nothing listens there. The test runs as an ordinary user, who may use any
// port.
package loopback

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
)

// The addresses of the network card and of the name server.
const (
	CardAddress = "192.0.2.2"
	NameServer  = "127.0.0.53"
)

// insideVariable is set in a process that Command has started.
const insideVariable = "IN_LOOPBACK_NAMESPACE"

// setup runs as the root of new namespaces. Its arguments are a resolv.conf and a command.
const setup = `set -e
PATH=$PATH:/usr/sbin:/sbin
ip -batch - <<END
link set lo up
link add eth0 type veth peer name nowhere
address add ` + CardAddress + `/24 dev eth0
link set eth0 up
link set nowhere up
route add default via 192.0.2.1
END
echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start
mount --bind "$0" /etc/resolv.conf
exec unshare --map-user=1000 --map-group=1000 "$@"`

// Only reports whether a top-level test runs in such a namespace. If it does not, Only runs it
// again in one, and the caller returns.
func Only(t *testing.T) bool {
	t.Helper()
	if os.Getenv(insideVariable) != "" {
		return true
	}
	out, err := Command(t, "-test.run=^"+regexp.QuoteMeta(t.Name())+"$", "-test.v", "-test.timeout=5m").CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	if regexp.MustCompile(`(?m)^\s*--- SKIP`).Match(out) {
		t.Skipf("%s", out)
	}
	return false
}

// Command returns the test binary as a command in a new namespace. That needs Linux, util-linux and
// iproute2. Without them it calls Missing.
func Command(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	resolvConf := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(resolvConf, []byte("nameserver "+NameServer+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := isolated(t.Context(), resolvConf, "true").CombinedOutput(); err != nil {
		Missing(t, fmt.Errorf("no network namespace: %w: %s", err, out))
	}
	return isolated(t.Context(), resolvConf, append([]string{self}, args...)...)
}

// Missing skips a test that lacks a tool or a feature of Linux. On Linux with CI=true it fails the
// test instead, because a skip would hide that nothing was checked.
func Missing(t *testing.T, why error) {
	t.Helper()
	if os.Getenv("CI") == "true" && runtime.GOOS == "linux" {
		t.Fatal(why)
	}
	t.Skip(why)
}

func isolated(ctx context.Context, resolvConf string, args ...string) *exec.Cmd {
	args = append([]string{"--map-root-user", "--net", "--mount", "sh", "-c", setup, resolvConf}, args...)
	command := exec.CommandContext(ctx, "unshare", args...)
	command.Env = append(os.Environ(), insideVariable+"=yes")
	return command
}
