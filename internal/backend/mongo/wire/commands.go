package wire

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// command describes the handler of one command name.
type command struct {
	run func(*request) (bson.D, error)
	// fields are implemented by run, or have no effect here; genericFields need not be listed.
	// unsupported are the other fields that MongoDB accepts.
	fields, unsupported []string
	retryable           bool // may carry a txnNumber outside a transaction
	transaction         bool // may belong to a transaction
	writes              bool // has a write concern
	admin               bool // runs only on the admin database
}

// genericFields are allowed in every command.
var genericFields = []string{
	"$db", "lsid", "txnNumber", "autocommit", "startTransaction", "$clusterTime", "$readPreference", "readConcern", "writeConcern",
	"stmtId", "comment", "maxTimeMS", "apiVersion", "apiStrict", "apiDeprecationErrors",
}

func (c *command) fieldSet(name string) fieldSet {
	return fieldSet{known: slices.Concat([]string{name}, genericFields, c.fields), unsupported: c.unsupported}
}

// unsupportedCommands are the MongoDB 8.0 commands that are not implemented. Source: manual,
// "Database Commands", excluding mongos-only and internal commands.
var unsupportedCommands = strings.Fields(`
	mapReduce authenticate getnonce saslStart saslContinue
	planCacheClear planCacheClearFilters planCacheListFilters planCacheSetFilter setQuerySettings removeQuerySettings
	createUser dropAllUsersFromDatabase dropUser grantRolesToUser revokeRolesFromUser updateUser usersInfo
	createRole dropRole dropAllRolesFromDatabase grantPrivilegesToRole grantRolesToRole invalidateUserCache revokePrivilegesFromRole
	revokeRolesFromRole rolesInfo updateRole
	appendOplogNote applyOps replSetAbortPrimaryCatchUp replSetInitiate replSetMaintenance replSetReconfig
	replSetResizeOplog replSetSyncFrom
	abortMoveCollection abortReshardCollection abortUnshardCollection addShard addShardToZone analyzeShardKey balancerCollectionStatus
	balancerStart balancerStatus balancerStop checkMetadataConsistency cleanupOrphaned cleanupReshardCollection clearJumboFlag
	commitReshardCollection configureCollectionBalancing configureQueryAnalyzer enableSharding flushRouterConfig getShardMap getShardVersion
	listShards mergeAllChunksOnShard mergeChunks moveChunk moveCollection movePrimary moveRange refineCollectionShardKey removeShard
	removeShardFromZone reshardCollection setAllowMigrations setShardVersion shardCollection shardDrainingStatus shardingState split
	transitionFromDedicatedConfigServer transitionToDedicatedConfigServer unsetSharding unshardCollection updateZoneKeyRange
	autoCompact cloneCollectionAsCapped compact compactStructuredEncryptionData cleanupStructuredEncryptionData convertToCapped
	dropConnections filemd5 fsync fsyncUnlock getAuditConfig getClusterParameter getDefaultRWConcern logRotate reIndex
	rotateCertificates setAuditConfig setClusterParameter setDefaultRWConcern setFeatureCompatibilityVersion setIndexCommitQuorum
	setUserWriteBlockMode shutdown
	connPoolStats cursorInfo dataSize dbHash driverOIDTest features getLog hostInfo listCommands lockInfo profile top
	validate validateDBMetadata availableQueryOptions isSelf netstat logApplicationMessage logMessage
`)

// isCommand reports whether MongoDB has the command.
func isCommand(name string) bool {
	_, served := commands[name]
	return served || slices.Contains(unsupportedCommands, name)
}

var (
	helloCommand = command{run: (*request).hello, fields: []string{
		"helloOk", "client", "compression", "loadBalanced", "backpressure", "saslSupportedMechs", "speculativeAuthenticate",
		"topologyVersion", "maxAwaitTimeMS",
	}}
	buildInfoCommand     = command{run: (*request).buildInfo}
	findAndModifyCommand = command{run: (*request).findAndModify, retryable: true, transaction: true, writes: true, fields: []string{
		"query", "sort", "update", "remove", "new", "upsert", "fields", "hint",
		"arrayFilters", "let", "bypassDocumentValidation", "collation",
	}}
	collStatsCommand    = command{run: (*request).collectionStats, fields: []string{"scale"}}
	dbStatsCommand      = command{run: (*request).databaseStats, fields: []string{"scale", "freeStorage"}}
	killSessionsCommand = command{run: (*request).killAllSessions, fields: []string{}}
)

// commands maps each implemented command name to its handler.
var commands map[string]command

func init() { // avoids an initialization cycle
	commands = map[string]command{
		"hello": helloCommand, "isMaster": helloCommand, "ismaster": helloCommand,
		"buildInfo": buildInfoCommand, "buildinfo": buildInfoCommand,
		"ping": {run: (*request).noop},
		// succeeds even without a login. Source: manual, "logout".
		"logout":             {run: (*request).noop},
		"connectionStatus":   {run: (*request).connectionStatus, fields: []string{"showPrivileges"}},
		"whatsmyuri":         {run: (*request).whatsMyURI},
		"serverStatus":       {run: (*request).serverStatus, fields: []string{"repl", "metrics", "locks"}},
		"getParameter":       {run: (*request).getParameter, admin: true, fields: parameterNames},
		"setParameter":       {run: (*request).setParameter, admin: true, fields: parameterNames},
		"getCmdLineOpts":     {run: (*request).getCommandLine, admin: true},
		"replSetGetStatus":   {run: (*request).replicaSetStatus, admin: true},
		"replSetGetConfig":   {run: (*request).replicaSetConfig, admin: true, fields: []string{"commitmentStatus"}},
		"replSetStepDown":    {run: (*request).replicaSetStepDown, admin: true, fields: []string{"force", "secondaryCatchUpPeriodSecs"}},
		"replSetFreeze":      {run: (*request).noop, admin: true},
		"configureFailPoint": {run: (*request).configureFailPoint, admin: true, fields: []string{"mode", "data"}},
		"currentOp":          {run: (*request).currentOp, admin: true, fields: []string{"$all", "$ownOps"}},
		"killOp":             {run: (*request).killOp, admin: true, fields: []string{"op"}},

		"startSession": {run: (*request).startSession}, "refreshSessions": {run: (*request).noop},
		"endSessions": {run: (*request).endSessions}, "killSessions": {run: (*request).endSessions},
		"killAllSessions": killSessionsCommand, "killAllSessionsByPattern": killSessionsCommand,
		"commitTransaction": {
			run: (*request).commitTransaction, admin: true, retryable: true, transaction: true,
			writes: true, fields: []string{"recoveryToken"},
		},
		"abortTransaction": {
			run: (*request).abortTransaction, admin: true, retryable: true, transaction: true,
			writes: true, fields: []string{"recoveryToken"},
		},

		"insert": {run: (*request).insert, retryable: true, transaction: true, writes: true,
			fields: []string{"documents", "ordered", "bypassDocumentValidation", "bypassEmptyTsReplacement"}},
		"update": {run: (*request).update, retryable: true, transaction: true, writes: true,
			fields: []string{"updates", "ordered", "let", "bypassDocumentValidation", "bypassEmptyTsReplacement"}},
		"delete": {run: (*request).delete, retryable: true, transaction: true, writes: true,
			fields: []string{"deletes", "ordered", "let"}},
		"findAndModify": findAndModifyCommand, "findandmodify": findAndModifyCommand,
		"bulkWrite": {run: (*request).bulkWrite, admin: true, retryable: true, transaction: true, writes: true, fields: []string{
			"ops", "nsInfo", "ordered", "errorsOnly", "let", "cursor", "bypassDocumentValidation"}},

		"find": {run: (*request).find, transaction: true, fields: []string{
			"filter", "sort", "limit", "skip", "projection", "hint", "batchSize", "singleBatch", "let",
			"allowDiskUse", "noCursorTimeout", "allowPartialResults", "oplogReplay", "tailable", "awaitData", "collation",
		}, unsupported: []string{"min", "max", "returnKey", "showRecordId"}},
		"aggregate": {run: (*request).aggregate, transaction: true, writes: true, fields: []string{
			"pipeline", "cursor", "let", "hint", "allowDiskUse", "bypassDocumentValidation", "collation", "explain",
		}},
		"count":       {run: (*request).count, fields: []string{"query", "limit", "skip", "hint", "fields", "collation"}},
		"distinct":    {run: (*request).distinct, transaction: true, fields: []string{"key", "query", "hint", "collation"}},
		"explain":     {run: (*request).explain, fields: []string{"verbosity"}},
		"getMore":     {run: (*request).getMore, transaction: true, fields: []string{"collection", "batchSize"}},
		"killCursors": {run: (*request).killCursors, transaction: true, fields: []string{"cursors"}},

		"create": {run: (*request).create, transaction: true, writes: true, fields: []string{
			"changeStreamPreAndPostImages", "idIndex", "viewOn", "pipeline", "capped", "size", "max", "collation",
			"validator", "validationLevel", "validationAction",
		}, unsupported: []string{
			"timeseries", "expireAfterSeconds", "clusteredIndex",
			"storageEngine", "indexOptionDefaults", "encryptedFields", "autoIndexId",
		}},
		"drop":             {run: (*request).drop, writes: true, fields: []string{"encryptedFields"}},
		"dropDatabase":     {run: (*request).dropDatabase, writes: true},
		"renameCollection": {run: (*request).renameCollection, admin: true, writes: true, fields: []string{"to", "dropTarget"}},
		"collMod": {run: (*request).collMod, writes: true, fields: []string{
			"index", "changeStreamPreAndPostImages", "validator", "validationLevel", "validationAction",
		}, unsupported: []string{
			"viewOn", "pipeline", "cappedSize", "cappedMax", "expireAfterSeconds", "timeseries",
		}},
		"collStats": collStatsCommand, "collstats": collStatsCommand,
		"dbStats": dbStatsCommand, "dbstats": dbStatsCommand,
		"listCollections": {run: (*request).listCollections, fields: []string{"filter", "nameOnly", "cursor", "authorizedCollections"}},
		"listDatabases":   {run: (*request).listDatabases, admin: true, fields: []string{"filter", "nameOnly", "authorizedDatabases"}},
		"createIndexes": {
			run: (*request).createIndexes, transaction: true, writes: true,
			fields: []string{"ignoreUnknownIndexOptions", "indexes", "commitQuorum"},
		},
		"dropIndexes": {run: (*request).dropIndexes, writes: true, fields: []string{"index"}},
		"listIndexes": {run: (*request).listIndexes, fields: []string{"cursor", "includeBuildUUIDs"}},

		"createSearchIndexes": {run: (*request).searchIndex, fields: []string{"indexes"}},
		"dropSearchIndex":     {run: (*request).searchIndex, fields: []string{"name", "id"}},
		"updateSearchIndex":   {run: (*request).searchIndex, fields: []string{"name", "id", "definition"}},
	}
}
