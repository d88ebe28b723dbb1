//go:build unix

package container

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
)

// fakeDocker puts a docker command into PATH that runs a script. It returns a function that reads
// the calls.
func fakeDocker(t *testing.T, script string) (calls func() string) {
	folder := t.TempDir()
	text := "#!/bin/sh\necho \"$*\" >> \"$0.log\"\n" + script
	if err := os.WriteFile(filepath.Join(folder, "docker"), []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", folder)
	t.Setenv("DOCKER_HOST", "")
	return func() string {
		log, _ := os.ReadFile(filepath.Join(folder, "docker.log"))
		return regexp.MustCompile(`fencepost-\w+`).ReplaceAllString(string(log), "NAME")
	}
}

func TestAContainerIsPublishedOnLoopbackAndRemoved(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := wire.NewServer(wire.Options{Model: mongosim.New(mongosim.Options{Name: "rs0"})})
	defer server.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() { _ = server.Serve(ctx, listener) }()
	calls := fakeDocker(t, fmt.Sprintf(`if [ "$1" = port ]; then echo %s; fi`, listener.Addr()))

	uri, remove, err := Start(ctx, Image)
	if err != nil || !strings.Contains(uri, listener.Addr().String()) {
		t.Fatal(uri, err)
	}
	if err := remove(); err != nil {
		t.Error(err)
	}
	const want = `run --detach --name NAME --publish 127.0.0.1::27017/tcp -- mongo:7 --replSet rs0
port NAME 27017/tcp
rm --force --volumes NAME
`
	if got := calls(); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestAFailedStartQuotesDockerAndLeavesNoContainer(t *testing.T) {
	calls := fakeDocker(t, `echo "the daemon is down" >&2; exit 1`)
	_, _, err := Start(t.Context(), Image)
	if err == nil || !strings.Contains(err.Error(), "docker run: exit status 1: the daemon is down") {
		t.Errorf("got %v", err)
	}
	if !strings.HasSuffix(calls(), "rm --force --volumes NAME\n") {
		t.Errorf("got\n%s", calls())
	}
}

func TestOnlyAnotherMachineIsRemote(t *testing.T) {
	for daemon, want := range map[string]string{
		"": "", "unix:///run/docker.sock": "", "npipe:////./pipe/docker_engine": "", "tcp://127.0.0.1:2375": "",
		"tcp://docker.example:2375": "docker.example", "ssh://ci@docker.example": "docker.example",
	} {
		t.Setenv("DOCKER_HOST", daemon)
		if got := remoteHost(); got != want {
			t.Errorf("%q: got %q", daemon, got)
		}
	}
}
