package netguard

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
	"testing"
)

const dialArgument, exitRefused = "dial", 3

// TestMain makes the test binary a client, if its arguments say so.
func TestMain(m *testing.M) {
	if len(os.Args) < 3 || os.Args[1] != dialArgument {
		os.Exit(m.Run())
	}
	_, err := net.Dial("tcp", os.Args[2])
	if errors.Is(err, syscall.ECONNREFUSED) {
		os.Exit(exitRefused)
	}
	if err != nil {
		os.Exit(1)
	}
}

func TestThePolicyDecidesAboutTheConnectionOfAGrandchild(t *testing.T) {
	if err := Available(); err != nil {
		t.Skip(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	address := listener.Addr().String()
	for allowed, wantExit := range map[bool]int{true: 0, false: exitRefused} {
		asked := make(chan netip.AddrPort, 100)
		client := exec.Command("sh", "-c", `"$0" "$@"; exit $?`, os.Args[0], dialArgument, address)
		err := Start(func(to netip.AddrPort) bool {
			asked <- to
			return allowed
		}, client.Start)
		if err != nil {
			t.Fatal(err)
		}
		_ = client.Wait() // the exit status is checked
		if exit := client.ProcessState.ExitCode(); exit != wantExit || len(asked) == 0 || (<-asked).String() != address {
			t.Errorf("allowed: %v; want exit %d and a question about %s, got exit %d", allowed, wantExit, address, exit)
		}
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatalf("the parent is guarded too: %v", err)
	}
	_ = conn.Close()
}
