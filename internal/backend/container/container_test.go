package container

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	docker "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	loopbacktest "github.com/fencepost-sim/fencepost/internal/testutil/loopback"
)

// fakeDocker is as much of Docker's API as one container needs.
type fakeDocker struct {
	mu        sync.Mutex
	published string // the port of the container's server; if it is empty, the start fails
	unmapped  int    // the inspections that do not show that port yet
	created   docker.CreateRequest
	exists    bool
}

// daemon serves all tests, because testcontainers looks for Docker once in a process.
var daemon fakeDocker

func TestMain(m *testing.M) {
	server := httptest.NewServer(&daemon)
	defer server.Close()
	for name, value := range map[string]string{
		"DOCKER_HOST": "tcp://" + server.Listener.Addr().String(), "DOCKER_TLS_VERIFY": "", "DOCKER_CERT_PATH": "",
		"HOME": os.DevNull, "TESTCONTAINERS_RYUK_DISABLED": "true",
	} {
		os.Setenv(name, value)
	}
	m.Run()
}

var apiVersion = regexp.MustCompile(`^/v[\d.]+`)

func (d *fakeDocker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	switch call := r.Method + " " + apiVersion.ReplaceAllString(r.URL.Path, ""); {
	case call == "POST /containers/create":
		d.exists = json.NewDecoder(r.Body).Decode(&d.created) == nil
		fmt.Fprint(w, `{"Id": "0123456789abcdef"}`)
	case strings.HasSuffix(call, "/start") && d.published == "":
		w.WriteHeader(http.StatusInternalServerError)
		fmt.Fprint(w, `{"message": "the disk is full"}`)
	case strings.HasPrefix(call, "GET /containers/") && strings.HasSuffix(call, "/json") && d.unmapped > 0:
		d.unmapped--
		fmt.Fprint(w, `{"State": {"Running": true}, "HostConfig": {}, "Config": {}, "NetworkSettings": {"Ports": {}}}`)
	case strings.HasPrefix(call, "GET /containers/") && strings.HasSuffix(call, "/json"):
		fmt.Fprintf(w, `{"State": {"Running": true}, "HostConfig": {}, "Config": {},
			"NetworkSettings": {"Ports": {%q: [{"HostIp": "127.0.0.1", "HostPort": %q}]}}}`, port, d.published)
	case strings.HasPrefix(call, "DELETE /containers/"):
		d.exists = false
	case call == "GET /networks":
		fmt.Fprint(w, `[{"Name": "bridge"}]`)
	case !strings.HasSuffix(call, "/logs"):
		fmt.Fprint(w, `{}`)
	}
}

// with runs f while the daemon serves no request.
func (d *fakeDocker) with(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

// serveModel gives the next container a server, whose port is mapped only after some time.
func serveModel(t *testing.T, host string) net.Listener {
	listener, err := net.Listen("tcp", host+":0")
	if err != nil {
		t.Fatal(err)
	}
	server := wire.NewServer(wire.Options{Model: mongosim.New(mongosim.Options{Name: "rs0"})})
	t.Cleanup(func() { server.Close() })
	go func() { _ = server.Serve(t.Context(), listener) }()
	daemon.with(func() {
		_, daemon.published, _ = net.SplitHostPort(listener.Addr().String())
		daemon.unmapped = 5
		daemon.created = docker.CreateRequest{}
	})
	return listener
}

func TestAContainerIsReachedWhereTestcontainersSays(t *testing.T) {
	if !loopbacktest.Only(t) {
		return
	}
	t.Setenv("TESTCONTAINERS_HOST_OVERRIDE", loopbacktest.CardAddress)
	listener := serveModel(t, loopbacktest.CardAddress)
	uri, remove, err := Start(t.Context(), Image)
	if err != nil || !strings.Contains(uri, listener.Addr().String()) {
		t.Fatal(uri, err)
	}
	daemon.with(func() {
		for _, bound := range daemon.created.HostConfig.PortBindings[network.MustParsePort(port)] {
			if bound.HostIP.IsLoopback() {
				t.Error("the port is published only on Docker's loopback")
			}
		}
	})
	if err := remove(); err != nil {
		t.Error(err)
	}
}

func TestAContainerIsPublishedOnLoopbackAndRemoved(t *testing.T) {
	listener := serveModel(t, loopback)
	uri, remove, err := Start(t.Context(), Image)
	if err != nil || !strings.Contains(uri, listener.Addr().String()) {
		t.Fatal(uri, err)
	}
	daemon.with(func() {
		created := daemon.created
		if !daemon.exists || created.Image != "mongo:7" || !slices.Equal(created.Cmd, []string{"--replSet", "rs0"}) {
			t.Fatalf("created %+v", created.Config)
		}
		if bound := created.HostConfig.PortBindings[network.MustParsePort(port)]; len(bound) != 1 || !bound[0].HostIP.IsLoopback() {
			t.Errorf("the port is published on %v", bound)
		}
	})
	if err := remove(); err != nil {
		t.Error(err)
	}
	requireNoContainer(t)
}

func TestAFailedStartQuotesDockerAndLeavesNoContainer(t *testing.T) {
	daemon.with(func() { daemon.published = "" })
	if _, _, err := Start(t.Context(), Image); err == nil || !strings.Contains(err.Error(), "the disk is full") {
		t.Errorf("got %v", err)
	}
	requireNoContainer(t)
}

func requireNoContainer(t *testing.T) {
	t.Helper()
	daemon.with(func() {
		if daemon.exists {
			t.Error("the container is left")
		}
	})
}
