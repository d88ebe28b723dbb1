//go:build fencepost_integration

package rig

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/testutil/loopback"
)

// lookUpInC prints each result for a name, as getaddrinfo(3) has sorted them.
const lookUpInC = `#include <netdb.h>
#include <stdio.h>
int main(int count, char **words) {
	struct addrinfo *found = 0;
	char host[64], port[8];
	for (getaddrinfo(words[1], "443", 0, &found); found; found = found->ai_next)
		if (!getnameinfo(found->ai_addr, found->ai_addrlen, host, 64, port, 8, NI_NUMERICHOST | NI_NUMERICSERV))
			printf("%s:%s ", host, port);
	puts("");
}`

func TestEveryResolverGetsItsAnswerAndTheNameServerNothing(t *testing.T) {
	if !loopback.Only(t) {
		return
	}
	var reached atomic.Int64
	standIn(t, "udp", loopback.NameServer+":53", &reached)
	standIn(t, "tcp", loopback.NameServer+":53", &reached)
	folder := t.TempDir()
	source := filepath.Join(folder, "lookup.c")
	if err := os.WriteFile(source, []byte(lookUpInC), 0o666); err != nil {
		t.Fatal(err)
	}
	compiled := []string{"sh", "-c", `"$0" -o "$1/$0" "$2" && "$1/$0" pay.example`}
	const first = "127.77.0.1"
	for name, c := range map[string]struct {
		command []string
		want    string
	}{
		"glibc":          {append(compiled, "cc", folder, source), first + ":443 " + first + ":443"},
		"glibc over TCP": {append([]string{"env", "RES_OPTIONS=use-vc"}, append(compiled, "cc", folder, source)...), first + ":443"},
		"musl":           {append(compiled, "musl-gcc", folder, source), first + ":443 " + first + ":443"},
		"c-ares":         {[]string{"node", "-e", `dns.resolve4("pay.example", (error, found) => console.log(error, found))`}, first},
		"Go":             {[]string{"env", "GODEBUG=netdns=go", os.Args[0], "post", "pay.example"}, "POST pay.example/charges"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, program := range []string{"cc", "musl-gcc", "node"} {
				if _, err := exec.LookPath(program); err != nil && os.Getenv("CI") != "true" {
					t.Skip(err)
				}
			}
			runGuarded(t, "worker", &provider.Routes{}, c.command, c.want)
		})
	}
	if reached.Load() > 0 {
		t.Errorf("the name server has got %d queries", reached.Load())
	}
}
