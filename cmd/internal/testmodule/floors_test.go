package testmodule

import (
	"maps"
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/shipped"
)

func TestAFloorHoldsOnlyForAnOlderVersionThatItsImporterNeeds(t *testing.T) {
	const sqlite = "modernc.org/sqlite"
	standIn := linked{sqlite + "/lib": {Module: version{Path: sqlite}}}
	for _, c := range []struct {
		shipped     string
		all         linked
		shipsSQLite bool
		want        string
	}{
		{"v0.9.0", standIn, false, "v0.22.0"},
		{"v0.0.0-20220811171246-fbc7d0a398ab", standIn, false, "v0.22.0"},
		{"v0.22.0-rc.1", standIn, false, "v0.22.0"},
		{"v0.22.0", standIn, false, ""},
		{"v0.22.1-0.20240716000000-fbc7d0a398ab", standIn, false, ""},
		{"v0.100.0", standIn, false, ""},
		{"v0.9.0", nil, false, ""},
		{"v0.9.0", standIn, true, ""},
	} {
		d := shipped.Difference{Path: "golang.org/x/sys", Shipped: c.shipped}
		if got, _ := floorAbove(d, c.all, func(string) bool { return c.shipsSQLite }); got.version != c.want {
			t.Errorf("%+v: got %q", c, got.version)
		}
	}
}

func TestCompilerErrorsBlameOnlyTheHeldModulesBehindThem(t *testing.T) {
	of := func(module, name string, imports ...string) linkedPackage {
		return linkedPackage{Name: name, Dir: "somewhere", Module: version{Path: module}, Imports: imports}
	}
	all := linked{
		"shop [shop.test]": of("shop", "shop", "ids", "sys/unix", "fresh"),
		"ids":              of("ids", "uuid", "fresh"), "sys/unix": of("sys", "unix"), "fresh": of("fresh", "fresh"),
		"sys/new": {},
	}
	held := []string{"ids", "sys"}
	for _, c := range []struct {
		errors string
		want   []string
	}{
		{"# shop [shop.test]\na.go:1:2: undefined: uuid.NewV7\n", []string{"ids"}},
		{"# shop [shop.test]\na.go:1:2: c.Ping undefined (type *unix.Conn has no field)\n", []string{"sys"}},
		{"# shop [shop.test]\na.go:1:2: too many arguments in call to c.Ping\n", held},
		{"# ids\na.go:1:2: not enough arguments in call to fresh.New\n", []string{"ids"}},
		{"go: no space left on device", nil},
	} {
		if got := slices.Sorted(maps.Keys(all.blame(c.errors, held))); !slices.Equal(got, c.want) {
			t.Errorf("%q: got %q, want %q", c.errors, got, c.want)
		}
	}
	if got := all.lacking(held); len(got) != 1 || got["sys"] == "" {
		t.Errorf("a missing package blames %q", got)
	}
}
