//go:build fencepost_integration

package redis

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/backend/redis/resp"
)

// field follows some keys through nested maps.
func field(v resp.Value, keys ...string) resp.Value {
	if len(keys) == 0 {
		return v
	}
	for pair := range slices.Chunk(v.Items, 2) {
		if pair[0].Text == keys[0] {
			return field(pair[1], keys[1:]...)
		}
	}
	return resp.Value{}
}

func usageLines(commands []resp.Value) (lines []string) {
	for _, command := range commands {
		if subcommands := command.Items[9].Items; len(subcommands) > 0 {
			lines = append(lines, usageLines(subcommands)...)
			continue
		}
		mode := " none"
		if flags := command.Items[2].Strings(); slices.Contains(flags, "write") {
			mode = " write"
		} else if slices.Contains(flags, "readonly") {
			mode = " read"
		}
		line := strings.ToUpper(command.Items[0].Text) + mode
		for _, spec := range command.Items[8].Items {
			begin := func(name string) string { return field(spec, "begin_search", "spec", name).Text }
			find := func(name string) string { return cmp.Or(field(spec, "find_keys", "spec", name).Text, "0") }
			// The key of XREADGROUP is marked as read, although the command takes its entries.
			isRead := slices.Contains(field(spec, "flags").Strings(), "RO") && (mode != " write" || len(command.Items[8].Items) > 1)
			line += fmt.Sprintf(" %t,%s,%s,%s,%s,%s,%s", !isRead, cmp.Or(begin("index"), begin("startfrom"), "0"),
				cmp.Or(begin("keyword"), "-"), field(spec, "find_keys", "type").Text, find("lastkey"), find("keystep"), find("limit"))
		}
		lines = append(lines, line+"\n")
	}
	slices.Sort(lines)
	return lines
}

func TestKeysOfCommandsAreTheServers(t *testing.T) {
	real := must(reference(t).Take())
	defer real.Close()
	real.Begin(resp.Run{Fail: func(err error) { t.Fatal(err) }})
	table := strings.Join(usageLines(real.Do("COMMAND").Items), "")
	if *update {
		must(0, os.WriteFile("keys.txt", []byte(table), 0o600))
	}
	if table != keyTable {
		t.Fatal("keys.txt was out of date: write it with -update")
	}
	for _, text := range []string{
		"GET a", "MSET a 1 b 2", "BLMOVE a b LEFT RIGHT 0", "BRPOP a b 0", "SINTER a b c", "WATCH a b", "XGROUP create a g $",
		"XREADGROUP GROUP g c COUNT 1 streams a b > >", "ZUNIONSTORE a 2 b c WEIGHTS 1 2", "EVAL x 2 a b c", "BITOP AND a b c",
		"GEORADIUS a 1 1 1 km", "GEORADIUS a 1 1 1 km STORE b", "BLMPOP 0 2 a b LEFT",
	} {
		var got []string
		for _, use := range accessOf(strings.Fields(text)).Uses {
			got = append(got, use.Object)
		}
		if want := real.Do(strings.Fields("COMMAND GETKEYS " + text)...).Strings(); !slices.Equal(got, want) {
			t.Errorf("%s has the keys %q, want %q", text, got, want)
		}
	}
	joins, says := accessOf([]string{"SUBSCRIBE", "room"}), accessOf([]string{"PUBLISH", "room", "hi"})
	if len(joins.Uses) != 1 || !slices.Equal(joins.Uses, says.Uses) {
		t.Errorf("a subscription uses %v, and its message %v", joins.Uses, says.Uses)
	}
	for _, text := range []string{"FLUSHDB", "PSUBSCRIBE r*", "SCAN 0", "SORT a BY b*", "EVAL x 0", "JSON.SET a $ 1"} {
		if accessOf(strings.Fields(text)).IsComplete {
			t.Error(text, "does not conflict with everything")
		}
	}
}
