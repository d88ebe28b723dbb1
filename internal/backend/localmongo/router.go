package localmongo

import (
	"path/filepath"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// RouterForTest is ForTest for a sharded cluster of one shard. It returns the connection string of
// its mongos, which must be installed beside mongod.
func RouterForTest(t testing.TB) string {
	t.Helper()
	start := func(role string) *Member {
		// A change stream through mongos advances only as fast as the least active server writes.
		args := []string{"--" + role, "--setParameter", "periodicNoopIntervalSecs=1"}
		return ForTest(t, Config{Members: 1, Args: args, name: role}).Members[0]
	}
	config, shard := start("configsvr"), start("shardsvr")
	mongod, err := filepath.EvalSymlinks(config.program)
	if err != nil {
		t.Fatal(err)
	}
	router, err := startMember(filepath.Join(filepath.Dir(mongod), "mongos"),
		filepath.Join(config.dir, "..", "router"),
		Config{Args: []string{"--configdb", "configsvr/" + config.Address}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := router.close(); err != nil {
			t.Error(err)
		}
	})
	ctx := t.Context()
	err = router.awaitListening(ctx)
	if err == nil {
		err = router.run(ctx, bson.E{Key: "addShard", Value: "shardsvr/" + shard.Address}).Err()
	}
	if err != nil {
		t.Fatal(err)
	}
	return "mongodb://" + router.Address + "/"
}
