//go:build fencepost_integration

package programs

// Each operation runs in a real process and as a program. Linux is right.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fencepost-sim/fencepost/simtest"
)

// show leaves out paths and addresses, which differ.
func show(values ...any) string {
	for i, value := range values {
		if err, is := value.(error); is {
			for errors.Unwrap(err) != nil {
				err = errors.Unwrap(err)
			}
			values[i] = err
		}
	}
	return fmt.Sprintln(values...)
}

func contentOf(name string) any {
	content, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	return string(content)
}

func errorOf[T any](_ T, err error) error { return err }

func pipe() (reader, writer *os.File) {
	reader, writer, err := os.Pipe()
	return must(reader, err), writer
}

func receives(c <-chan os.Signal) os.Signal {
	select {
	case signal := <-c:
		return signal
	case <-time.After(10 * time.Second):
		return nil
	}
}

func isFresh(at time.Time) bool { return time.Since(at).Abs() < time.Minute }

// operations start in an empty folder. The argument is a folder of decoys outside it.
var operations = map[string]func(decoys string) string{
	"a parent is that of the link's target": func(string) string {
		return show(os.MkdirAll("a/b", 0o700), create("a/x", "1"), os.Symlink("a/b", "l"), contentOf("l/../x"), contentOf("no/../a/x"))
	},
	"a slash asks for a folder": func(string) string {
		return show(create("f", ""), errorOf(os.Stat("f/")), errorOf(os.Stat("f/.")), os.Mkdir("d/", 0o700), os.Symlink("d", "l"),
			must(os.Lstat("l/")).IsDir(), syscall.Rmdir("l/"), syscall.Rmdir("d/."), syscall.Rmdir("d/"))
	},
	"a loop of links": func(string) string {
		return show(os.Symlink("a", "b"), os.Symlink("b", "a"), contentOf("a"), os.Remove("a"))
	},
	"a dangling link": func(string) string {
		return show(os.Symlink("target", "l"), errorOf(os.OpenFile("l", os.O_CREATE|os.O_EXCL, 0o600)),
			errorOf(os.OpenFile("l", syscall.O_NOFOLLOW, 0)), create("l", "1"), contentOf("target"))
	},
	"a link keeps its text": func(decoys string) string {
		return show(os.Symlink(decoys+"/./folder/", "l"), must(os.Readlink("l")) == decoys+"/./folder/", contentOf("l/inner"))
	},
	"a write through a link of the machine": func(decoys string) string {
		return show(create(decoys+"/link", "new"), contentOf(decoys+"/file"), must(os.Readlink(decoys+"/link")))
	},
	"a folder of the machine is renamed whole": func(decoys string) string {
		return show(os.Rename(decoys+"/folder", decoys+"/moved"), tree(decoys))
	},
	"a folder of the machine is removed only when empty": func(decoys string) string {
		return show(os.Remove(decoys+"/folder"), os.RemoveAll(decoys+"/folder"), tree(decoys))
	},
	"a file is reached through its descriptor": func(string) string {
		file := must(os.Create("f"))
		defer file.Close()
		path := fmt.Sprint("/dev/fd/", file.Fd())
		return show(create(path, "1"), contentOf("f"), os.Remove("f"), create(path, "2"), contentOf(path))
	},
	"devices": func(string) string {
		return show(create(os.DevNull, "x"), create("/dev/full", "x"), errorOf(must(os.Open("/dev/urandom")).Read(make([]byte, 8))))
	},
	"dates": func(string) string {
		folder := must(os.Stat(".")).ModTime()
		info := must(must(os.Create("f")).Stat())
		return show(isFresh(folder), isFresh(info.ModTime()), isFresh(time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())))
	},
	"the umask": func(string) string {
		defer syscall.Umask(syscall.Umask(0o077))
		private := must(must(os.Create("private")).Stat()).Mode()
		return show(private, unix.Umask(0), must(must(os.Create("open")).Stat()).Mode(), os.Mkdir("d", 0o777), must(os.Stat("d")).Mode())
	},
	"limits and settings read back": func(string) string {
		var limit syscall.Rlimit
		debug.SetGCPercent(70)
		return show(syscall.Setrlimit(syscall.RLIMIT_CORE, &limit), unix.Prlimit(0, syscall.RLIMIT_CORE, nil, &unix.Rlimit{}),
			syscall.Getrlimit(syscall.RLIMIT_CORE, &limit), limit, debug.SetGCPercent(100))
	},
	"one pid": func(string) string {
		return show(os.Getpid() == syscall.Getpid(), os.Getpid() == unix.Getpid(), errorOf(os.Stat(fmt.Sprint("/proc/", os.Getpid()))),
			must(os.FindProcess(os.Getpid())).Signal(syscall.Signal(0)))
	},
	"one environment": func(string) string {
		return show(syscall.Setenv("SET", "1"), os.Getenv("SET"), os.Unsetenv("SET"), fmt.Sprint(syscall.Getenv("SET")))
	},
	"the time zone": func(string) string { return show(time.Unix(0, 0)) },
	"a signal to oneself": func(string) string {
		c := make(chan os.Signal, 1)
		signal.Notify(c, syscall.SIGHUP, syscall.SIGUSR1)
		defer signal.Stop(c)
		return show(syscall.Kill(os.Getpid(), syscall.SIGHUP), receives(c),
			must(os.FindProcess(os.Getpid())).Signal(syscall.SIGUSR1), receives(c), syscall.Kill(os.Getpid(), 99))
	},
	"a signal that has no effect": func(string) string {
		signal.Ignore(syscall.SIGINT)
		return show(signal.Ignored(syscall.SIGINT), syscall.Kill(os.Getpid(), syscall.SIGINT), syscall.Kill(os.Getpid(), syscall.SIGUSR2))
	},
	"a pipe carries more than its buffer": func(string) string {
		reader, writer := pipe()
		go func() {
			time.Sleep(time.Millisecond)
			_, _ = writer.Write(make([]byte, 1<<20))
			writer.Close()
		}()
		return show(io.Copy(io.Discard, reader))
	},
	"a pipe that blocks": func(string) string {
		var ends [2]int
		err := syscall.Pipe(ends[:])
		time.AfterFunc(time.Millisecond, func() {
			_, _ = syscall.Write(ends[1], make([]byte, 1<<18))
			_ = syscall.Close(ends[1])
		})
		return show(err, len(must(io.ReadAll(os.NewFile(uintptr(ends[0]), "pipe")))))
	},
	"a deadline or a close ends the read of a pipe": func(string) string {
		reader, writer := pipe()
		read := func() error { return errorOf(reader.Read(make([]byte, 1))) }
		timedOut := show(reader.SetReadDeadline(time.Now().Add(time.Millisecond)), read(), reader.SetDeadline(time.Time{}))
		time.AfterFunc(time.Millisecond, func() { reader.Close() })
		return show(timedOut, read(), writer.Close())
	},
	"a pipe without a reader": func(string) string {
		reader, writer := pipe()
		return show(reader.Close(), errorOf(writer.WriteString("x")))
	},
	"standard output is replaced": func(string) string {
		old := os.Stdout
		defer func() { os.Stdout = old }()
		os.Stdout = must(os.Create("out"))
		fmt.Print("text")
		return show(contentOf("out"))
	},
	"there is no input": func(string) string { return show(os.Stdin.Read(make([]byte, 1))) },
	"the addresses of loopback": func(string) string {
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		client := must(net.Dial("tcp", listener.Addr().String()))
		server := must(listener.Accept())
		ip := func(a net.Addr) net.IP { return a.(*net.TCPAddr).IP }
		return show(ip(listener.Addr()), ip(client.LocalAddr()), ip(client.RemoteAddr()), ip(server.RemoteAddr()))
	},
	"a dialer's Control sees the address, and can refuse it": func(string) string {
		_, port, _ := net.SplitHostPort(must(net.Listen("tcp", "127.0.0.1:0")).Addr().String())
		dialer := net.Dialer{ControlContext: func(_ context.Context, network, address string, c syscall.RawConn) (set error) {
			err := c.Control(func(socket uintptr) {
				set = syscall.SetsockoptInt(int(socket), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE, 1)
			})
			return errors.New(show(network, strings.TrimSuffix(address, port), err, set))
		}}
		return show(errorOf(dialer.Dial("tcp4", "localhost:"+port)))
	},
	"the defaults of net/http": func(string) string {
		http.HandleFunc("/own/", http.NotFound)
		_, pattern := http.DefaultServeMux.Handler(httptest.NewRequest("GET", "/own/x", nil))
		http.DefaultTransport.(*http.Transport).RegisterProtocol("file", http.NewFileTransport(http.Dir(".")))
		return show(pattern, must(http.Get("file:///")).StatusCode)
	},
}

// makeDecoys returns a folder with "file", "folder/inner", and "link" to the file.
func makeDecoys(t *testing.T) string {
	t.Helper()
	folder := t.TempDir()
	if err := errors.Join(create(folder+"/file", "real"), os.Mkdir(folder+"/folder", 0o700),
		create(folder+"/folder/inner", "real"), os.Symlink("file", folder+"/link")); err != nil {
		t.Fatal(err)
	}
	return folder
}

// fingerprint changes with anything about the files below a folder.
func fingerprint(folder string) (text string) {
	_ = filepath.WalkDir(folder, func(path string, _ fs.DirEntry, _ error) error {
		s := must(os.Lstat(path)).Sys().(*syscall.Stat_t)
		text += fmt.Sprintln(path, s.Mode, s.Nlink, s.Mtim, s.Ctim, contentOf(path))
		return nil
	})
	return text
}

const zone = "TZ=America/Lima"

func TestAProgramSeesWhatItWouldOnLinux(t *testing.T) {
	const resultsVariable = "LINUX_RESULTS"
	want := map[string]string{}
	if file := os.Getenv(resultsVariable); file != "" { // the real process
		for name, operation := range operations {
			t.Chdir(t.TempDir())
			want[name] = operation(makeDecoys(t))
		}
		if err := os.WriteFile(file, must(json.Marshal(want)), 0o600); err != nil {
			t.Fatal(err)
		}
		return
	}
	file := filepath.Join(t.TempDir(), "results")
	reference := exec.Command(must(os.Executable()), "-test.run=^"+t.Name()+"$")
	reference.Env = append(os.Environ(), zone, resultsVariable+"="+file)
	if output, err := reference.CombinedOutput(); err != nil || json.Unmarshal(must(os.ReadFile(file)), &want) != nil {
		t.Fatalf("%v: %s", err, output)
	}
	for name, operation := range operations {
		decoys, got := makeDecoys(t), "nothing"
		before := fingerprint(decoys)
		report := once(t, simtest.Options{}, func(w *simtest.World) {
			w.Exec("a", simtest.Program{Main: func() { got = operation(decoys) }, Env: []string{zone}})
		})
		if got != want[name] || report.NotSimulated != nil || report.Failures != nil {
			t.Errorf("%s:\nLinux:   %sprogram: %s%q %v", name, want[name], got, report.NotSimulated, report.Failures)
		}
		if after := fingerprint(decoys); after != before {
			t.Errorf("%s has changed real files:\n%s\n%s", name, before, after)
		}
	}
}
