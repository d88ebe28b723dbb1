package dumps_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/dumps"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
)

// folderWith makes a dump of the database shop.
func folderWith(t *testing.T, files map[string]string) string {
	folder := t.TempDir()
	check(t, os.Mkdir(filepath.Join(folder, "shop"), 0o755))
	for name, content := range files {
		check(t, os.WriteFile(filepath.Join(folder, "shop", name), []byte(content), 0o644))
	}
	return folder
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func loaded(t *testing.T, folder string) *wire.Server {
	t.Helper()
	server := newServer(t)
	check(t, dumps.Load(server, folder))
	return server
}

func zipped(t *testing.T, content string) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	_, err := io.WriteString(w, content)
	check(t, errors.Join(err, w.Close()))
	return b.String()
}

const (
	oneDocument    = "\x0e\x00\x00\x00\x10_id\x00\x01\x00\x00\x00\x00"
	sampleMetadata = `{"options": {"validator": {"$jsonSchema": {"required": ["title"]}}}, "indexes": [
		{"key": {"_fts": "text", "_ftsx": 1}, "name": "t", "weights": {"title": 1}, "textIndexVersion": 3},
		{"key": {"at": "2dsphere"}, "name": "g", "2dsphereIndexVersion": 3},
		{"key": {"_id": "hashed"}, "name": "h"}, {"key": {"$**": 1}, "name": "w"}]}`
)

func TestValidatorsAndSpecialIndexesSurviveLoadAndWrite(t *testing.T) {
	folder := folderWith(t, map[string]string{"c.bson": oneDocument, "c.metadata.json": "\ufeff" + sampleMetadata})
	check(t, dumps.Write(loaded(t, folder), folder))
	loaded(t, folder).Do(func(model *mongosim.Server) {
		indexes, _ := model.IndexCount(mongosim.Caller{}, "shop", "c")
		_, err := model.Run(time.Now(), "shop", store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{{}}})
		if n := model.Count("shop", "c"); n != 1 || indexes != 5 || !store.HasCode(err, 121) {
			t.Errorf("%d documents, %d indexes, invalid insert: %v; want 1, 5 and error 121", n, indexes, err)
		}
	})
}

func TestAnUnmodelledValidatorLoadsAndRefusesWrites(t *testing.T) {
	const options = `{"options": {"validator": {"flags": {"$bitsAllSet": 1}}}}`
	folder := folderWith(t, map[string]string{"c.bson": oneDocument, "c.metadata.json": options})
	loaded(t, folder).Do(func(model *mongosim.Server) {
		insert := store.Command{Kind: store.Insert, Collection: "c", Documents: []bson.D{{}}}
		_, err := model.Run(time.Now(), "shop", insert)
		if n := model.Count("shop", "c"); n != 1 || !store.HasCode(err, 238) {
			t.Errorf("%d documents, insert: %v; want 1 and error 238", n, err)
		}
	})
}

func TestDroppedCollectionsStayDropped(t *testing.T) {
	folder := folderWith(t, map[string]string{
		"a.bson": oneDocument, "b.bson.gz": zipped(t, oneDocument), "c.bson": oneDocument, "notes.txt": "",
	})
	check(t, dumps.Write(newServer(t), folder)) // a server that never had them removes none
	for i, name := range []string{"a", "b", "c", "none"} {
		server := loaded(t, folder)
		if got := run(t, server, "shop", store.Command{Kind: store.ListCollections}).Documents; len(got) != 3-i {
			t.Fatalf("after %d of 3 were dropped: %v", i, got)
		}
		server.Do(func(model *mongosim.Server) {
			_, _, err := model.Drop(mongosim.Caller{}, "shop", name)
			check(t, err)
		})
		check(t, dumps.Write(server, folder))
	}
	_, err := os.Stat(filepath.Join(folder, "shop", "notes.txt"))
	check(t, err)
}

func TestADumpOfRelease8c02526LoadsWhole(t *testing.T) {
	const released = "../../../../tests/stored/testdata/8c02526/dump"
	folder := t.TempDir()
	check(t, dumps.Write(loaded(t, released), folder))
	files, err := os.ReadDir(released + "/shop")
	check(t, err)
	for _, file := range files {
		want, errOld := os.ReadFile(filepath.Join(released, "shop", file.Name()))
		got, errNew := os.ReadFile(filepath.Join(folder, "shop", file.Name()))
		if check(t, errors.Join(errOld, errNew)); !bytes.Equal(got, want) {
			t.Errorf("%s is written back as %q, want %q", file.Name(), got, want)
		}
	}
}

// FuzzLoad checks that a dump either fails with an error that names the file, or survives a round
// trip.
func FuzzLoad(f *testing.F) {
	f.Add(oneDocument, sampleMetadata)
	f.Add("", `{"type": "view", "options": {"viewOn": "d", "pipeline": [{"$set": {"a": "$b"}}]}}`)
	data, errData := os.ReadFile("../../../../tests/stored/testdata/8c02526/dump/shop/orders.bson")
	metadata, err := os.ReadFile("../../../../tests/stored/testdata/8c02526/dump/shop/orders.metadata.json")
	check(f, errors.Join(errData, err))
	f.Add(string(data), string(metadata))
	f.Fuzz(func(t *testing.T, data, metadata string) {
		folder := folderWith(t, map[string]string{"c.bson": data, "c.metadata.json": metadata})
		server := newServer(t)
		if err := dumps.Load(server, folder); err == nil {
			check(t, dumps.Write(server, folder))
			loaded(t, folder)
		} else if !strings.Contains(err.Error(), "c.bson") {
			t.Errorf("the error names no file: %v", err)
		}
	})
}

func TestTheFolderOfOneDatabaseIsRefusedWithItsParent(t *testing.T) {
	for _, name := range []string{"orders.bson", "orders.bson.gz", "view.metadata.json"} {
		folder := folderWith(t, map[string]string{name: oneDocument, "prelude.json": "{}"})
		err := dumps.Load(newServer(t), filepath.Join(folder, "shop"))
		if err == nil || !strings.HasSuffix(err.Error(), "the folder that contains it, "+folder) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
