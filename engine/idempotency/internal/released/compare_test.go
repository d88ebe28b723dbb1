//go:build fencepost_integration

package released

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/internal/testutil/testmongo"
)

const (
	checkout = "checkout"
	observer = "engine/idempotency/internal/released/testdata/observer"
)

// observed is what the application must see, whichever releases run it.
var observed = []string{
	"same type: {5s}", "relayed duration: {5s}", "relayed money: {1999}", "text for a codec: 1999",
	"codec to named string: 1999", "codec to struct: {1999}",
	"within the override: {5s}", "from the override: {5s}", "to the override: {5s}",
	"keys, plain: 1", "keys, takeover: 1", "keys, inherited: 1", "keys, snoozed: 1", "keys, removal: 1", "keys, rebuilt: 1",
	"keys, reflected: 1", "from another registry: refused", "beside another registry's codec: refused",
	"guard in a transaction: committed true, mails 1", "due after a rerun: 900", "a second guard is reported: true",
	"without case: claims [abc ABC], markers refused true", "a dropped index is restored: true",
	"the key: [evt:8f9ef28c4be06c3b60acf7d6d21200c60f904651199f8b4d66cf4b091013e4b9]",
	"outage: 202 waiting, as old as the first event: true", "reminders: 0 waiting, as old as the first event: false",
	"healthy with tuned indexes: true", "a dropped TTL index stays dropped: true", "healthy while indexes are listed: true",
	"beside a duplicate: healthy false, others restored true", "a skip in a transaction: aborted, 1 waiting",
	"a collation that keeps case is refused: false", "without listIndexes: markers start true, claims start true",
	"for a codec that normalizes: ada@shop", "under unsigned keys: refused", "ambiguous: {1999 5s}",
	"a skip beside another client's transaction works: true", "paused by a guarded handler that fails: true",
	"paused by a guarded handler under traffic: true", "a guard's TTL index: stays dropped true, reported true",
}

// joined are the wrong results of the releases whose actions join every transaction.
var joined = []string{
	"a skip beside another client's transaction works: false", "paused by a guarded handler that fails: false",
	"paused by a guarded handler under traffic: false",
}

// restoredTTL is the wrong result of all releases up to 0.8.
const restoredTTL = "a guard's TTL index: stays dropped false, reported false"

// silent are the wrong results of all releases up to 0.6.
var silent = append([]string{
	"due after a rerun: 800", "a second guard is reported: false",
	"without case: claims [abc abc], markers refused false", "a dropped index is restored: false",
	"beside a duplicate: healthy true, others restored false", restoredTTL,
}, joined...)

// drifted are the readings of events that do not show where their publisher used a codec.
var drifted = []string{
	"from another registry: {1388h53m20s}", "beside another registry's codec: {1999 1388h53m20s}", unsignedDrift,
}

const unsignedDrift = "under unsigned keys: map[1:1388h53m20s]"

// corrected are the wrong results of releases. One that a release causes in its first run, by what
// it stores or sends, remains after an upgrade.
var corrected = map[string]struct{ inFirstRun, inSecondRun []string }{
	"8f79ceb7": {
		inFirstRun: append([]string{
			"from the override: {1388h53m20s}", "to the override: {5µs}", // it labelled both deploys' events alike
			"keys, inherited: 2",
		}, drifted...),
		inSecondRun: append([]string{"reminders: 1 waiting, as old as the first event: true"}, silent...),
	},
	"9163689b": {
		inFirstRun: []string{
			"relayed duration: {5µs}",                                                 // it labelled the event as encoded by the defaults
			"from another registry: {5s}",                                             // likewise, which is right here
			"under unsigned keys: map[1:5s]", "for a codec that normalizes: Ada@Shop", // likewise
			"keys, removal: 2",
		},
		inSecondRun: append([]string{
			"relayed money: {0}", "codec to named string: refused", "codec to struct: refused", "ambiguous: refused",
			"outage: 202 waiting, as old as the first event: false",
		}, silent...),
	},
	"e135b990": {
		inFirstRun:  drifted,
		inSecondRun: append([]string{"guard in a transaction: committed false, mails 0"}, silent...),
	},
	"1858921c": {
		inFirstRun: []string{unsignedDrift}, // it did not list the types under such keys
		inSecondRun: []string{
			"healthy with tuned indexes: false", "a dropped TTL index stays dropped: false", "healthy while indexes are listed: false",
			"beside a duplicate: healthy false, others restored false", "a skip in a transaction: aborted, 0 waiting",
			"a collation that keeps case is refused: true", "without listIndexes: markers start false, claims start false",
			"for a codec that normalizes: refused", restoredTTL,
		},
	},
	"8bad2db9": {inSecondRun: append([]string{restoredTTL}, joined...)},
	"70830611": {},
	"2dcb4231": {},
	"87a66d5b": {},
	"c1d4c9e5": {},
	"654910a6": {},
	"202f21d9": {},
}

func TestAnApplicationSeesTheSameInEveryRelease(t *testing.T) {
	long.Only(t)
	uri := localmongo.URI(t)
	programs := map[string]string{checkout: buildObserver(t, checkout)}
	deploys := [][2]string{{checkout, checkout}}
	for release := range corrected {
		programs[release] = buildObserver(t, release)
		deploys = append(deploys, [2]string{release, release}, [2]string{release, checkout})
	}
	for _, deploy := range deploys {
		first, second := deploy[0], deploy[1]
		t.Run(first+" then "+second, func(t *testing.T) {
			t.Parallel()
			database := testmongo.Database(t, uri)
			output(t, ".", programs[first], uri, database.Name(), "first")
			if first != second {
				ambiguous := must(database.Collection("orionjs.pulse.events").FindOne(t.Context(), bson.M{"topic": "ambiguous"}).Raw())
				migrate(t, database, ambiguous.Lookup("_id").StringValue())
			}
			lines := strings.Split(output(t, ".", programs[second], uri, database.Name(), "second"), "\n")
			if len(lines) != len(observed) {
				t.Errorf("got %d observations, want %d", len(lines), len(observed))
			}
			for _, line := range lines {
				if slices.Contains(corrected[first].inFirstRun, line) || slices.Contains(corrected[second].inSecondRun, line) {
					t.Log("corrected since:", line)
				} else if !slices.Contains(observed, line) {
					t.Error("differs:", line)
				}
			}
		})
	}
}

// extract puts release $1 into folder $2, with the observer $3. It gets the checkout's versions of
// dependencies, which are compiled already. Release 0.4 has a few lines that need newer ones.
const extract = `set -e
git archive "$1" | tar -xC "$2"
tar -c "$3" internal/samplecodec go.mod go.sum | tar -xC "$2"
sed -i.orig '/{o.DefaultDocumentMap,/d; s/session.TransactionRunning/session.ClientSession().TransactionRunning/' \
	"$2"/engine/store/mongostore/*.go "$2"/engine/idempotency/enginemongo/*.go
sed -i.orig 's/trace.FlagsRandom/trace.TraceFlags(2)/' "$2"/engine/internal/telemetry/tracecontext.go`

func buildObserver(t *testing.T, release string) string {
	tree, program := output(t, ".", "git", "rev-parse", "--show-toplevel"), filepath.Join(t.TempDir(), "observer")
	if release != checkout {
		old := t.TempDir()
		output(t, tree, "sh", "-c", extract, "sh", release, old, observer)
		tree = old
	}
	output(t, tree, "go", "build", "-ldflags=-w", "-o", program, "./"+observer)
	return program
}

func output(t *testing.T, folder, name string, arguments ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, name, arguments...)
	command.Dir, command.Stderr = folder, t.Output()
	text, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, text)
	}
	return strings.TrimSpace(string(text))
}
