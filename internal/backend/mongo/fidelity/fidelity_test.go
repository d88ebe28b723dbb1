// Package fidelity is the differential test of the MongoDB model. It sends the same commands to the
// model and to a real server, and compares the replies and the stored documents.
//
// With FENCEPOST_MONGODB=local it starts a mongod, and the model takes that server's version.
// Otherwise it uses the recorded answers of MongoDB 8.0.
package fidelity

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/internal/backend/localmongo"
	"github.com/fencepost-sim/fencepost/mongotest"
)

var (
	record    = flag.Bool("record", false, "store the answers of the live server, which must be 8.0")
	seed      = flag.Uint64("seed", 1, "of the generated cases")
	generated = flag.Int("cases", 1500, "how many cases to generate")
)

const (
	recordedVersion = "8.0"
	recording       = "testdata/answers-" + recordedVersion + ".bson.gz"
)

// reference supplies the expected replies, live or recorded.
type reference struct {
	version string
	live    *mongo.Client
	answers map[string][]bson.D // by the digest of the case
}

func TestTheModelAnswersLikeMongoDB(t *testing.T) {
	server := openReference(t)
	model := connect(t, mongotest.Options{Version: server.version}.Start(t))
	known := knownDifferences(t, server.version)
	compare := func(t *testing.T, cases []testCase) {
		count := map[verdict]int{}
		for _, c := range cases {
			t.Run(strings.ReplaceAll(strings.TrimPrefix(c.name, "generated/"), "/", ":"), func(t *testing.T) {
				got, where := judge(server.answer(t, c), run(t, model, c))
				count[got]++
				want := cmp.Or(known[c.name], same)
				// The grammar has operators that the model lacks, on purpose.
				if got != want && (got != refused || !strings.HasPrefix(c.name, "generated/")) {
					t.Errorf("%s: %s, want %s\n%s\n%s", c.name, got, want, where, c)
				}
			})
		}
		t.Logf("MongoDB %s: %d same, %d refused, %d with another error, %d silently different",
			server.version, count[same], count[refused], count[otherError], count[silent])
	}
	written, random := writtenCases(t), generatedCases(t, *seed, *generated)
	t.Run("written", func(t *testing.T) { compare(t, written) })
	t.Run("generated", func(t *testing.T) { compare(t, random) })
	if *record {
		server.save(t, slices.Concat(written, random))
	}
}

func knownDifferences(t *testing.T, version string) map[string]verdict {
	known := map[string]verdict{}
	for _, line := range lines(t, "known.txt") {
		fields := strings.SplitN(line, " ", 3)
		if fields[0] == "*" || slices.Contains(strings.Split(fields[0], ","), version) {
			known[fields[2]] = verdict(fields[1])
		}
	}
	return known
}

func openReference(t *testing.T) *reference {
	r := &reference{version: recordedVersion, answers: map[string][]bson.D{}}
	// The cases drop databases and set fail points, so they need a dedicated server.
	if strings.HasPrefix(os.Getenv(localmongo.KindVariable), "local") {
		r.live = connect(t, localmongo.ForTest(t, localmongo.Config{Members: 1}).URI())
		// A batch of deletes also ends after 5 ms, so its size would depend on the machine. Servers
		// before 6.1 have no batches, and refuse this.
		send(t.Context(), r.live.Database("admin"), doc("setParameter", 1, "batchedDeletesTargetBatchTimeMS", 0))
		build := send(t.Context(), r.live.Database("admin"), doc("buildInfo", 1))
		r.version = regexp.MustCompile(`^\d+\.\d+`).FindString(fmt.Sprint(get(build, "version")))
	}
	file, err := os.Open(recording)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	if err == nil {
		err = bson.NewDecoder(bson.NewDocumentReader(unzipped)).Decode(&r.answers)
	}
	if err != nil {
		t.Fatalf("%s: %v", recording, err)
	}
	return r
}

func (r *reference) answer(t *testing.T, c testCase) []bson.D {
	if r.live != nil {
		r.answers[c.digest()] = run(t, r.live, c)
	}
	answers, ok := r.answers[c.digest()]
	if !ok {
		t.Fatalf("%s has no recorded answers; run with %s=local, and -record to keep them",
			c.name, localmongo.KindVariable)
	}
	return answers
}

// save keeps the old answers of cases that -run has left out.
func (r *reference) save(t *testing.T, cases []testCase) {
	if r.live == nil || r.version != recordedVersion {
		t.Fatalf("-record needs %s=local and a mongod %s", localmongo.KindVariable, recordedVersion)
	}
	var all bson.D
	for _, c := range cases {
		if answers, ok := r.answers[c.digest()]; ok {
			all = append(all, doc(c.digest(), answers)...)
		}
	}
	var content bytes.Buffer
	zipped := gzip.NewWriter(&content)
	err := errors.Join(bson.NewEncoder(bson.NewDocumentWriter(zipped)).Encode(all), zipped.Close())
	if err == nil {
		err = os.WriteFile(recording, content.Bytes(), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}
