package faults

// The stores that a plan can name. They are in the catalogue, and not in their backends, since
// simrun reads plans and results without linking those.

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

func init() {
	faultspec.AddStore(faultspec.Store{
		Name: "redis", Title: "Redis", Model: faultspec.Keys, Handshakes: []string{"hello", "auth", "select", "ping"},
		Failover: string(RedisFailover), ExplainFailover: explainRedisFailover, Demotes: true, Notifies: true,
	})
	faultspec.AddStore(faultspec.Store{
		Name: "postgres", Title: "PostgreSQL", Model: faultspec.Tables, Handshakes: []string{"connect", "ping", "cancel"},
		Failover: string(PostgresFailover), ExplainFailover: explainPostgresFailover, Demotes: true, Notifies: true,
	})
	faultspec.AddStore(faultspec.Store{
		Name: "kafka", Title: "Kafka", Model: faultspec.Topics,
		Handshakes: []string{"metadata", "find-coordinator", "heartbeat", "consumer-group-heartbeat"},
	})
	faultspec.AddStore(faultspec.Store{Name: "sqlite", Title: "SQLite", Model: faultspec.Tables, IsEmbedded: true})
	faultspec.AddStore(faultspec.Store{Name: "smtp", Title: "SMTP", Model: faultspec.Outside, Handshakes: []string{"hello", "quit"}})
	faultspec.AddStore(faultspec.Store{
		Name: "mysql", Title: "MySQL", Model: faultspec.Tables, Handshakes: []string{"connect", "ping"},
		Failover: string(MySQLFailover), ExplainFailover: explainMySQLFailover, Demotes: true,
	})
}

func explainRedisFailover(count int) string {
	return fmt.Sprintf("Redis fails over to a replica that lacks the last %d of its writes", max(1, count))
}

func explainPostgresFailover(count int) string {
	if count == 0 {
		return "PostgreSQL fails over: every session ends, and no commit is lost"
	}
	return fmt.Sprintf("PostgreSQL fails over: every session ends, and the last %d of its commits are lost", count)
}

func explainMySQLFailover(int) string {
	return "MySQL fails over: every session ends, and no commit is lost"
}
