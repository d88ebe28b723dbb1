package mysql

import (
	"bytes"
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/backend/lockstep"
)

// installation is a server program.
type installation struct {
	program   string
	version   string
	zones     string // the result of zonesVersion
	isMariaDB bool
}

const installAdvice = "install MySQL 8.0 or 8.4 (conda-forge has it as mysql-server) or MariaDB 10.11 or 11.8 " +
	"(apt-get install mariadb-server-core), or set FENCEPOST_MYSQL_BIN to the folder of mysqld or mariadbd"

func locate() (installation, error) {
	if runtime.GOOS != "linux" {
		return installation{}, fmt.Errorf("MySQL is not available on %s: run the test on Linux, or in a Linux container", runtime.GOOS)
	}
	folders := append(filepath.SplitList(os.Getenv("PATH")), "/usr/sbin", "/usr/libexec", "/usr/local/mysql/bin")
	where := "PATH or the usual places"
	if given := os.Getenv("FENCEPOST_MYSQL_BIN"); given != "" {
		where, _ = filepath.Abs(given)
		folders = []string{where}
	}
	for _, folder := range folders {
		for _, name := range []string{"mysqld", "mariadbd"} {
			program, err := filepath.EvalSymlinks(filepath.Join(folder, name))
			if err == nil && filepath.IsAbs(folder) {
				return identify(program)
			}
		}
	}
	return installation{}, fmt.Errorf("MySQL is not available: no mysqld or mariadbd in %s: %s", where, installAdvice)
}

// plausibleVersion leaves the rest to the library's check of symbols, and to server.verify.
var plausibleVersion = regexp.MustCompile(`Ver ([89]|\d\d)\.\S+`)

func identify(program string) (installation, error) {
	i := installation{program: program, zones: zonesVersion()}
	output, err := i.command(program, "--version").CombinedOutput()
	if err != nil {
		return i, fmt.Errorf("%s --version: %w\n%s", program, err, output)
	}
	i.version = plausibleVersion.FindString(string(output))
	i.isMariaDB = strings.Contains(i.version, "MariaDB")
	if i.version == "" {
		return i, fmt.Errorf("%s has the unsupported version %q: %s", program, strings.TrimSpace(string(output)), installAdvice)
	}
	return i, nil
}

// title is its name and its version, such as MariaDB 10.11.6.
func (i installation) title() string {
	number, _, _ := strings.Cut(strings.TrimPrefix(i.version, "Ver "), "-")
	if i.isMariaDB {
		return "MariaDB " + number
	}
	return "MySQL " + number
}

// command reads neither the machine's option files nor the test's environment.
func (i installation) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, append([]string{"--no-defaults"}, args...)...)
	cmd.Env = []string{"TZ=UTC", "PATH=" + os.Getenv("PATH"), "LD_LIBRARY_PATH=" + os.Getenv("LD_LIBRARY_PATH")}
	return cmd
}

// flags trade durability for speed, and turn off background work that would race with statements.
func (i installation) flags() []string {
	flags := `--skip-log-bin --performance-schema=0 --event-scheduler=OFF --thread-cache-size=0
		--max-connections=300 --table-definition-cache=4000 --local-infile=0
		--innodb-flush-log-at-trx-commit=0 --innodb-doublewrite=0 --innodb-use-native-aio=0 --innodb-flush-method=nosync
		--innodb-purge-threads=1 --innodb-buffer-pool-load-at-startup=0 --innodb-adaptive-hash-index=0
		--innodb-stats-auto-recalc=0 --innodb-stats-persistent-sample-pages=1000000 --innodb-spin-wait-delay=0
		--innodb-buffer-pool-size=64M --character-set-server=utf8mb4`
	if i.isMariaDB {
		flags += " --innodb-log-file-size=16M"
	} else {
		flags += ` --tls-version= --auto-generate-certs=0 --loose-innodb-redo-log-capacity=16M
			--sha256-password-auto-generate-rsa-keys=0 --caching-sha2-password-auto-generate-rsa-keys=0
			--innodb-log-writer-threads=0 --innodb-rollback-segments=1 --innodb-purge-rseg-truncate-frequency=1
			--information-schema-stats-expiry=0`
	}
	return strings.Fields(flags)
}

var cache = lockstep.Cache{Name: "mysql"}

// initialize makes dir/data, in an empty folder.
func (i installation) initialize(dir string) error {
	info, err := os.Stat(i.program)
	if err != nil {
		return err
	}
	key := append(i.flags(), i.program, i.version, fmt.Sprint(info.Size(), info.ModTime().Unix()), i.zones)
	return cache.Fill(dir, key, func() error {
		if err := os.Mkdir(dir+"/data", 0o700); err != nil {
			return err
		}
		cmd := i.command(i.program, append(i.flags(), placeFlags(dir)...)...)
		if i.isMariaDB {
			return i.bootstrap(cmd)
		}
		script := dir + "/zones.sql"
		if err := os.WriteFile(script, []byte(zonesSQL()), 0o600); err != nil {
			return err
		}
		defer os.Remove(script)
		cmd.Args = append(cmd.Args, "--initialize-insecure", "--init-file="+script)
		return lockstep.Run(cmd)
	})
}

// bootstrap does without mariadb-install-db, which needs programs of other packages.
func (i installation) bootstrap(cmd *exec.Cmd) error {
	share := filepath.Join(i.program, "../../share")
	script := []byte("create database mysql;\nuse mysql;\n")
	for _, pattern := range []string{"/m*_system_tables.sql", "/m*_system_tables_data.sql"} {
		paths, _ := filepath.Glob(share + pattern) // the patterns are valid
		if len(paths) == 0 {
			paths, _ = filepath.Glob(share + "/m*" + pattern)
		}
		if len(paths) == 0 {
			return fmt.Errorf("the scripts of MariaDB's system tables are not in %s", share)
		}
		content, err := os.ReadFile(paths[0])
		if err != nil {
			return err
		}
		script = append(script, content...)
	}
	cmd.Args = append(cmd.Args, "--bootstrap")
	cmd.Stdin = bytes.NewReader(append(script, zonesSQL()...))
	return lockstep.Run(cmd)
}

// Untouched returns the command of a server without the library and with its default settings,
// which tests compare with. It makes the data in an empty folder, and listens at dir/socket.
func Untouched(dir string) (*exec.Cmd, error) {
	i, err := locate()
	if err != nil {
		return nil, err
	}
	return i.command(i.program, placeFlags(dir)...), i.initialize(dir)
}

// placeFlags confine a server to its folder.
func placeFlags(dir string) []string {
	flags := []string{
		"--datadir=" + dir + "/data", "--socket=" + dir + "/socket", "--pid-file=" + dir + "/pid",
		"--tmpdir=" + dir, "--secure-file-priv=" + dir, "--skip-networking", "--loose-mysqlx=0",
	}
	if os.Geteuid() == 0 {
		flags = append(flags, "--user=root")
	}
	return flags
}

var (
	//go:embed preload/symbols.c
	symbolsSource string
	//go:embed preload/lockstep.c
	lockstepSource string
	//go:embed preload/values.c
	valuesSource string
	//go:embed preload/tables.c
	tablesSource string
	//go:embed preload/client.c
	clientSource string
)

// compilePreload needs an empty folder for its output.
func (i installation) compilePreload(output string) error {
	source := symbolsSource + lockstepSource + valuesSource + tablesSource + clientSource
	libc, _ := exec.Command("getconf", "GNU_LIBC_VERSION").Output() // machines may share a cache
	key := []string{i.version, runtime.GOARCH, string(libc), os.Getenv("CC"), source}
	return cache.Fill(filepath.Dir(output), key, func() error {
		return lockstep.Compile(source, output, "-ftls-model=initial-exec", fmt.Sprint("-DMARIADB=", i.isMariaDB))
	})
}
