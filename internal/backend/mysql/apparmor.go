package mysql

// Ubuntu confines its mysqld to /var/lib/mysql. It can then neither load our library nor write to a
// temporary folder, and its errors do not say why.

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"strings"
)

var profileLine = regexp.MustCompile(`(?m)^\s*[^#\s].*\{\s*$`) // MariaDB's package has a file of comments

// confinementAdvice returns "" unless AppArmor seems to confine a program. It reads the profile's
// file, since only root may list the loaded ones.
func confinementAdvice(root fs.FS, program string) string {
	name := strings.ReplaceAll(strings.TrimPrefix(program, "/"), "/", ".")
	file := path.Join("etc/apparmor.d", name)
	enabled, _ := fs.ReadFile(root, "sys/module/apparmor/parameters/enabled") // a missing file says no
	profile, _ := fs.ReadFile(root, file)
	_, err := fs.Stat(root, path.Join("etc/apparmor.d/disable", name))
	isDisabled := err == nil
	if !strings.HasPrefix(string(enabled), "Y") || !profileLine.Match(profile) || isDisabled {
		return ""
	}
	return fmt.Sprintf("AppArmor confines %s, so it may use neither a temporary folder nor a library from there. "+
		"Install a server that has no profile (conda-forge has mysql-server), and set FENCEPOST_MYSQL_BIN to its folder. "+
		"Or, on a machine for tests, unload the profile: sudo apparmor_parser -R /%s", program, file)
}
