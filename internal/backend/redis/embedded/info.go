package embedded

// INFO, from which libraries learn the server's version, role and state before they start.

import (
	"fmt"
	"strings"
	"time"

	"github.com/alicebob/miniredis/v2/server"
)

// version is the release that the differential test compares this server with.
const version = "7.0.15"

// infoSections are in the order of Redis. Spaces separate the fields. Memory is not measured.
var infoSections = []struct {
	name   string
	fields func(*Server) string
}{
	{"Server", func(s *Server) string {
		const day = 24 * time.Hour
		uptime := max(0, time.Since(s.started))
		return fmt.Sprintf("redis_version:%s redis_mode:standalone os:Linux arch_bits:64 run_id:%s "+
			"uptime_in_seconds:%d uptime_in_days:%d", version, s.runID, uptime/time.Second, uptime/day)
	}},
	{"Clients", func(s *Server) string {
		return fmt.Sprintf("connected_clients:%d maxclients:10000 blocked_clients:%d",
			len(s.clients), len(s.blocked))
	}},
	{"Memory", fixedFields("used_memory:1048576 used_memory_human:1.00M used_memory_peak:1048576 " +
		"used_memory_peak_human:1.00M maxmemory:0 maxmemory_human:0B maxmemory_policy:noeviction")},
	{"Persistence", fixedFields("loading:0 async_loading:0 rdb_bgsave_in_progress:0 rdb_last_bgsave_status:ok " +
		"aof_enabled:0 aof_rewrite_in_progress:0")},
	{"Stats", func(s *Server) string {
		return fmt.Sprintf("total_connections_received:%d total_commands_processed:%d rejected_connections:0 evicted_keys:0",
			s.lastID, s.handlers.TotalCommands())
	}},
	{"Replication", fixedFields("role:master connected_slaves:0 master_repl_offset:0")},
	{"CPU", fixedFields("used_cpu_sys:0.000000 used_cpu_user:0.000000")},
	{"Modules", fixedFields("")},
	{"Cluster", fixedFields("cluster_enabled:0")},
	{"Keyspace", (*Server).keyspaceFields},
}

func fixedFields(fields string) func(*Server) string {
	return func(*Server) string { return fields }
}

func (s *Server) keyspaceFields() (fields string) {
	for number := range databases {
		db := s.Data.DB(number)
		keys := db.Keys()
		expiring := 0
		for _, key := range keys {
			if db.TTL(key) > 0 {
				expiring++
			}
		}
		if len(keys) > 0 {
			fields += fmt.Sprintf("db%d:keys=%d,expires=%d,avg_ttl=0 ", number, len(keys), expiring)
		}
	}
	return fields
}

// info returns the text of the named sections. Like Redis, it ignores a name that it does not know.
func (s *Server) info(names []string) string {
	all := len(names) == 0 || hasOption(names, "default") || hasOption(names, "all") || hasOption(names, "everything")
	var sections []string
	for _, section := range infoSections {
		if all || hasOption(names, section.name) {
			lines := append([]string{"# " + section.name}, strings.Fields(section.fields(s))...)
			sections = append(sections, strings.Join(lines, "\r\n")+"\r\n")
		}
	}
	return strings.Join(sections, "\r\n")
}

// infoHook serves the clients of Data.Dial, which reach miniredis directly. It has only the
// sections that the guards ask for: a script of miniredis holds the lock of the keyspace.
func (s *Server) infoHook(peer *server.Peer, command string, args ...string) bool {
	if command != "INFO" || len(args) != 1 || !(hasOption(args, "server") || hasOption(args, "memory")) {
		return false
	}
	peer.WriteBulk(s.info(args))
	return true
}
