// Package dumps reads and writes the folder format of mongodump and mongorestore: per collection,
// one file of BSON documents and one of options and indexes. It is the harness's own; users want
// [simtest], or [mongotest] to load a dump in a test.
package dumps

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/rawbson"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
)

const (
	dataSuffix     = ".bson"
	metadataSuffix = ".metadata.json"
	gzipSuffix     = ".gz" // of both, with mongodump --gzip
)

// metadata is what mongodump writes beside the documents, in extended JSON.
type metadata struct {
	Indexes        []bson.D `bson:"indexes"`
	CollectionName string   `bson:"collectionName,omitempty"`
	Type           string   `bson:"type,omitempty"`
	Options        bson.D   `bson:"options"`
}

// view is the metadata type of a view.
const view = "view"

// systemDatabases are neither loaded nor written.
var systemDatabases = []string{"admin", "config", "local"}

// Load restores every DATABASE/COLLECTION.bson in the folder, with its optional
// COLLECTION.metadata.json. Both may end in .gz. An error names the file, and does not undo what
// was already loaded. Validators apply to later writes, not to the dump's documents.
func Load(server *wire.Server, folder string) error {
	files, err := list(folder)
	if err != nil {
		return err
	}
	if len(files) == 0 && isOfOneDatabase(folder) {
		return fmt.Errorf("%s has the collections of one database; name the folder that contains it, %s",
			folder, filepath.Join(folder, ".."))
	}
	if _, err := os.Stat(filepath.Join(folder, prelude)); err != nil && len(files) == 0 {
		return fmt.Errorf("%s: no file DATABASE/COLLECTION%s in it; mongodump --out writes such a folder", folder, dataSuffix)
	}
	if err := checkMemory(files); err != nil {
		return err
	}
	for _, f := range files {
		if err := load(server, f.path, f.database, f.name); err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
	}
	return nil
}

// batchSize is the number of documents per insert.
const batchSize = 1000

func load(server *wire.Server, path, database, name string) error {
	meta, err := readMetadata(path)
	if err != nil {
		return err
	}

	t := target{server, database, name}
	if meta.Type == view {
		return t.create(meta.Options)
	}
	file, err := open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := t.create(meta.Options); err != nil {
		return err
	}
	if err := t.fill(file); err != nil {
		return err
	}
	for _, specification := range meta.Indexes {
		if err := t.index(specification); err != nil {
			return fmt.Errorf("index %s: %w; to load without it, remove it from %s",
				mongosim.Format(specification), err, metadataOf(path))
		}
	}
	return nil
}

// target is the collection being loaded.
type target struct {
	server         *wire.Server
	database, name string
}

func (t target) create(options bson.D) (err error) {
	t.server.Do(func(model *mongosim.Server) {
		err = model.CreateWith(mongosim.Caller{Now: time.Now()}, t.database, t.name, options)
	})
	return err
}

func (t target) run(command store.Command) (err error) {
	command.Collection = t.name
	t.server.Do(func(model *mongosim.Server) {
		caller := mongosim.Caller{Now: time.Now(), BypassValidation: true}
		_, err = model.Execute(caller, t.database, &mongosim.Request{Command: command})
	})
	return err
}

func (t target) fill(file io.Reader) error {
	var documents []bson.D
	for {
		document, err := readDocument(file)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if document != nil {
			documents = append(documents, document)
		}
		if len(documents) == batchSize || err != nil && len(documents) > 0 {
			if err := t.run(store.Command{Kind: store.Insert, Documents: documents}); err != nil {
				return err
			}
			documents = nil
		}
		if err != nil {
			return nil
		}
	}
}

// readDocument returns io.EOF at the end of the file, and another error for a truncated document.
func readDocument(file io.Reader) (bson.D, error) {
	raw, err := readRaw(file, nil)
	if err != nil {
		return nil, err
	}
	return rawbson.Decode(raw)
}

// readRaw is readDocument without the decoding. It reuses the buffer.
func readRaw(file io.Reader, buffer []byte) ([]byte, error) {
	length := slices.Grow(buffer[:0], 4)[:4]
	if _, err := io.ReadFull(file, length); err != nil {
		return nil, err
	}
	size := binary.LittleEndian.Uint32(length)
	if size < 5 || size > maxDocumentSize {
		return nil, fmt.Errorf("a document says that it has %d bytes: this is no BSON, or it is damaged (the limit is 16 MiB)", size)
	}
	raw := slices.Grow(length, int(size)-4)[:size]
	if _, err := io.ReadFull(file, raw[4:]); err != nil {
		return nil, errors.New("the file ends inside of a document")
	}
	return raw, nil
}

func readMetadata(path string) (meta metadata, err error) {
	name := metadataOf(path)
	file, err := open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return meta, nil
	} else if err != nil {
		return meta, err
	}
	defer file.Close()
	decoded := transform.NewReader(file, unicode.BOMOverride(transform.Nop)) // it may be hand-edited
	text, err := io.ReadAll(io.LimitReader(decoded, maxDocumentSize+1))
	if len(text) > maxDocumentSize {
		err = errors.New("the file is larger than the limit of 16 MiB")
	}
	if err == nil {
		err = json.Unmarshal(text, new(json.RawMessage)) // limits the depth of arrays too
	}
	if err == nil {
		err = bson.UnmarshalExtJSON(text, false, &meta)
	}
	if err != nil {
		return meta, fmt.Errorf("%s: %w", filepath.Base(name), err)
	}
	return meta, nil
}

func (t target) index(specification bson.D) error {
	index, err := wire.ParseIndex(specification)
	if err != nil || index.Name == "_id_" {
		return err
	}
	return t.run(store.Command{Kind: store.CreateIndexes, Indexes: []store.Index{index}})
}
