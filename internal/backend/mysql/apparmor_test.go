package mysql

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestAdviceIsOnlyForAConfinedServer(t *testing.T) {
	const confining = "#include <tunables/global>\n\n/usr/sbin/mysqld {\n  /var/lib/mysql/** rwk,\n}\n"
	for _, c := range []struct {
		name, enabled, profile, other string
		want                          bool
	}{
		{"Ubuntu's MySQL", "Y\n", confining, "etc/hosts", true},
		{"AppArmor is off", "N\n", confining, "etc/hosts", false},
		{"only comments", "Y\n", "# This file is intentionally empty. {\n", "etc/hosts", false},
		{"the profile is disabled", "Y\n", confining, "etc/apparmor.d/disable/usr.sbin.mysqld", false},
	} {
		root := fstest.MapFS{
			"sys/module/apparmor/parameters/enabled": {Data: []byte(c.enabled)},
			"etc/apparmor.d/usr.sbin.mysqld":         {Data: []byte(c.profile)},
			c.other:                                  {},
		}
		advice := confinementAdvice(root, "/usr/sbin/mysqld")
		if got := strings.HasSuffix(advice, "apparmor_parser -R /etc/apparmor.d/usr.sbin.mysqld"); got != c.want {
			t.Errorf("%s: %q", c.name, advice)
		}
		if advice := confinementAdvice(root, "/opt/mysql/bin/mysqld"); advice != "" {
			t.Errorf("%s: a server without a profile gets %q", c.name, advice)
		}
	}
}
