//go:build fencepost_integration

package reported

// Bugs with files. Each program reports what it finds on its disk when it restarts.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/simtest"
)

// overwrite truncates a file and writes it.
func overwrite(name string, data []byte, fsync bool) error {
	file, err := os.Create(name)
	if err != nil {
		return err
	}
	if _, err = file.Write(data); err == nil && fsync {
		err = file.Sync()
	}
	return cmp.Or(err, file.Close())
}

// replace writes a temporary file and renames it. The directory is not synced, so power loss may
// bring back the old version. The checks allow that.
func replace(name string, data []byte, fsync bool) error {
	if err := overwrite(name+".tmp", data, fsync); err != nil {
		return err
	}
	return os.Rename(name+".tmp", name)
}

// jsonStore adds a program that loads a list from a file, then appends to it and saves it until it
// has three entries.
func jsonStore(w *simtest.World, save func(name string, data []byte) error) {
	corrupt := w.Never("the store is corrupt at start-up")
	w.Exec("store", simtest.Program{Main: func() {
		var entries []string
		if data, err := os.ReadFile("store.json"); !errors.Is(err, fs.ErrNotExist) {
			exitOn(err)
			if err := json.Unmarshal(data, &entries); err != nil {
				corrupt.Saw(nil, fmt.Sprintf("%q: %v", data, err))
				return
			}
		}
		for len(entries) < 3 {
			entries = append(entries, fmt.Sprint("entry ", len(entries)+1))
			data, err := json.Marshal(entries)
			exitOn(err)
			exitOn(save("store.json", data))
			time.Sleep(time.Second)
		}
	}})
}

// The rename can reach the disk before the data does.
func renameWithoutFsync(w *simtest.World, fixed bool) {
	jsonStore(w, func(name string, data []byte) error { return replace(name, data, fixed) })
}

// A write that fails, as on a full disk, leaves the truncated store. Unlike the original, both
// twins sync, so that this is the only bug.
func truncateBeforeWrite(w *simtest.World, fixed bool) {
	jsonStore(w, func(name string, data []byte) error {
		if fixed {
			return replace(name, data, true)
		}
		return overwrite(name, data, true)
	})
}

// A node agent downloads each version of its configuration once, and then trusts its checkpoint. A
// hard reboot can leave that file empty.
func emptyCheckpoint(w *simtest.World, fixed bool) {
	damaged, applied := w.Never("the agent loads a damaged configuration"), expect(w, "each version is applied", 2)
	config := func(version string) string { return `{"version": "` + version + `", "maxPods": 110}` }
	api := http.NewServeMux()
	api.HandleFunc("/assigned", func(reply http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(reply, "v", min(len(applied.done)+1, 2))
	})
	api.HandleFunc("/config/{version}", func(reply http.ResponseWriter, r *http.Request) {
		fmt.Fprint(reply, config(r.PathValue("version")))
	})
	api.HandleFunc("/applied/v1", func(http.ResponseWriter, *http.Request) { applied.did(nil, 0) })
	api.HandleFunc("/applied/v2", func(http.ResponseWriter, *http.Request) { applied.did(nil, 1) })
	w.Serve("api.example", api)

	w.Exec("agent", simtest.Program{Main: func() {
		call := func(path string) string {
			body, err := post("http://api.example"+path, 10*time.Second)
			exitOn(err)
			return body
		}
		exitOn(os.MkdirAll("checkpoints", 0o755))
		for ; ; time.Sleep(10 * time.Second) {
			version := call("/assigned")
			name := "checkpoints/" + version
			if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
				exitOn(replace(name, []byte(call("/config/"+version)), fixed))
			}
			data, err := os.ReadFile(name)
			exitOn(err)
			if string(data) != config(version) {
				damaged.Saw(nil, fmt.Sprintf("%s holds %q", name, data))
			}
			call("/applied/" + version)
		}
	}})
}

// A daemon refuses to start while its socket file exists, and only an orderly exit removes it. Here
// an ordinary file and a TCP port stand for the Unix socket.
func staleSocketFile(w *simtest.World, fixed bool) {
	const socket = "daemon.sock"
	answers := func() bool {
		_, err := post("http://localhost/", 3*time.Second)
		return err == nil
	}
	w.Exec("daemon", simtest.Program{Main: func() {
		ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		defer stop()
		if _, err := os.Stat(socket); err == nil && (!fixed || answers()) {
			log.Fatal("another instance is running")
		}
		listener, err := net.Listen("tcp", ":80")
		exitOn(err)
		exitOn(os.WriteFile(socket, nil, 0o600))
		defer os.Remove(socket)
		go http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		<-ctx.Done()
	}})
	served := expect(w, "the daemon serves each request", 3)
	w.Go("client", func(ctx context.Context, p *simtest.Process) error {
		for ctx.Err() == nil && !served.finished() {
			time.Sleep(time.Second)
			if _, err := post("http://daemon/", 3*time.Second); err == nil {
				served.advance(p)
			}
		}
		return ctx.Err()
	})
}
