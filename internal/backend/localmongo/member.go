package localmongo

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
)

// Member is one mongod. Kill, Pause and Resume come from its process. Restart must not run
// concurrently with them.
type Member struct {
	*child.Process
	Address string

	program, dir string
	config       Config
	client       *mongo.Client
}

// startMember starts the process. Call awaitListening before anything else.
func startMember(program, dir string, config Config) (*Member, error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return nil, err
	}
	m := &Member{program: program, dir: dir, config: config}
	return m, m.startOnFreePort()
}

func (m *Member) startOnFreePort() error {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	m.Address = free.Addr().String()
	if err := free.Close(); err != nil {
		return err
	}
	return m.Restart()
}

// maxPorts is how many ports a new member tries.
const maxPorts = 5

// awaitListening connects once the member has its port. Another process can take that before the
// member has bound it, and the member then starts again on a new one. The evidence is the log,
// since a reply could come from that other process.
func (m *Member) awaitListening(ctx context.Context) error {
	ports := 1
	err := poll(ctx, m.program+" to listen", func() (bool, error) {
		exited := m.exited()
		log, _ := os.ReadFile(m.logPath())
		if exited != nil && ports < maxPorts && strings.Contains(string(log), "Address already in use") {
			ports++
			return false, m.startOnFreePort()
		}
		return strings.Contains(string(log), "Waiting for connections"), exited
	})
	if err == nil {
		m.client, err = mongo.Connect(options.Client().SetHosts([]string{m.Address}).SetDirect(true))
	}
	return err
}

// Restart starts a killed member on its data and port. Set.Ready waits until it has rejoined.
func (m *Member) Restart() error {
	log, err := os.Create(m.logPath())
	if err != nil {
		return err
	}
	defer log.Close()
	host, port, _ := strings.Cut(m.Address, ":")
	cmd := exec.Command(m.program, append([]string{
		"--bind_ip", host, "--port", port, "--nounixsocket", "--quiet",
		"--setParameter", "enableTestCommands=1",
		"--setParameter", "diagnosticDataCollectionEnabled=false",
	}, m.config.Args...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), m.config.Env...), log, log
	return m.config.Launch.Start(cmd, func() error {
		process, err := child.Start(cmd)
		if err == nil {
			m.Process = process
		}
		return err
	})
}

func (m *Member) close() error {
	if m.client == nil {
		return m.Kill()
	}
	// Sessions on a server that is about to be deleted are not worth waiting for.
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return errors.Join(m.Kill(), m.client.Disconnect(ctx))
}

func (m *Member) logPath() string { return filepath.Join(m.dir, "mongod.log") }

// exited returns why the member exited, or nil if it is running.
func (m *Member) exited() error {
	select {
	case <-m.Done():
		log, _ := os.ReadFile(m.logPath())
		return fmt.Errorf("%s exited (%v): %s", m.program, m.Wait(), firstError(string(log)))
	default:
		return nil
	}
}

// firstError returns the first error line of a log, or else the log's tail.
func firstError(log string) string {
	for line := range strings.Lines(log) {
		if strings.Contains(line, `"s":"E"`) || strings.Contains(line, `"s":"F"`) {
			return strings.TrimSpace(line)
		}
	}
	return strings.TrimSpace(log[max(0, len(log)-500):])
}

type role struct {
	Primary   bool `bson:"isWritablePrimary"`
	Secondary bool `bson:"secondary"`
}

// role returns the zero value for a member that does not respond.
func (m *Member) role(ctx context.Context) (r role) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = m.run(ctx, bson.E{Key: "hello", Value: 1}).Decode(&r)
	return r
}

func (m *Member) run(ctx context.Context, command ...bson.E) *mongo.SingleResult {
	return m.client.Database("admin").RunCommand(ctx, bson.D(command))
}
