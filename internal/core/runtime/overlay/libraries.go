package overlay

// library is a patch of one file of a module.
type library struct {
	module, file string
	edits        []edit
	// dialer marks a patch that works without the runtime overlay. It lets MongoDB's driver reach
	// the simulation by a connection string alone.
	dialer bool
}

const (
	driverV1 = "go.mongodb.org/mongo-driver"
	driverV2 = driverV1 + "/v2"
)

// libraries give each simulated process its own copy of state that these modules keep in package
// variables: it would differ from run to run. Those of x/crypto cache its password hashes.
var libraries = []library{
	{module: driverV1, file: dialerFile, edits: useDefaultDialer, dialer: true},
	{module: driverV2, file: dialerFile, edits: useDefaultDialer, dialer: true},
	{module: driverV1, file: "bson/primitive/objectid.go", edits: ownObjectIDs},
	{module: driverV2, file: "bson/objectid.go", edits: ownObjectIDs},
	{module: driverV1, file: connectionFile, edits: ownConnectionIDs},
	{module: driverV2, file: connectionFile, edits: ownConnectionIDs},
	{module: driverV2, file: "internal/randutil/jitter.go", edits: []edit{
		importRuntime,
		prologue("JitterDuration", "if simrt.SimOn() && d > 0 { return time.Duration(simrt.SimRand() % uint64(d)) }"),
	}},
	{module: "github.com/google/uuid", file: "version7.go", edits: []edit{
		importRuntime,
		prologue("getV7Time", `last := simrt.SimVariable("uuid"); if last == nil { last = &(lastV7time) }`),
		{`(<= |= |\t)lastV7time`, "${1}*last", 3},
	}},
	{module: xCrypto, file: "bcrypt/bcrypt.go", edits: cachedBcrypt},
	{module: xCrypto, file: "scrypt/scrypt.go", edits: cachedScrypt},
	{module: xCrypto, file: "argon2/argon2.go", edits: cachedArgon2},
	{module: xCrypto, file: "pbkdf2/pbkdf2.go", edits: cachedPBKDF2},
	// The broker of simkafka is no isolated process, so it would share this pool with other runs.
	{module: "github.com/twmb/franz-go/pkg/kfake", file: "misc.go", edits: []edit{
		importRuntime,
		prologue("randPoolFill", "if p := simrt.SimCurrent(); p != nil && p.Globals == nil { rand.Read(into); return }"),
	}},
	// Processes share a sentinel error of gRPC. Its message caches the type information of the
	// first one that uses it, and protobuf panics if another process mixes that with its own.
	{module: "google.golang.org/genproto/googleapis/rpc", file: "status/status.pb.go", edits: []edit{
		{`\breturn ms\b`, "if ms.LoadMessageInfo() == mi { ${0} }", 1},
	}},
}

const dialerFile = "x/mongo/driver/topology/connection_options.go"

var useDefaultDialer = []edit{replace("cfg.dialer = &net.Dialer{}", "cfg.dialer = DefaultDialer")}

// ownObjectIDs keeps the five random bytes and the three of the counter in one number.
var ownObjectIDs = []edit{
	importRuntime,
	replace("copy(b[4:9], processUnique[:])", `if own := simrt.SimVariable("ObjectID"); own != nil { `+
		"if *own == 0 { *own = int64(simrt.SimRand()) }; *own++; "+
		"binary.BigEndian.PutUint64(b[4:], uint64(*own)); return b }; §"),
}

const connectionFile = "x/mongo/driver/topology/connection.go"

// ownConnectionIDs matters because the driver's errors quote the number of their connection.
var ownConnectionIDs = []edit{
	importRuntime,
	prologue("nextConnectionID", `if own := simrt.SimVariable("connection"); own != nil { return uint64(atomic.AddInt64(own, 1)) }`),
}
