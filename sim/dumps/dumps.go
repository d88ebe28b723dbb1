// Package dumps reads and writes the folders that mongodump writes and mongorestore reads: for each
// collection a file of BSON documents, and one that says how to make the collection and its
// indexes.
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
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/sim/internal/rawbson"
	"github.com/fencepost-sim/fencepost/sim/mongosim"
	"github.com/fencepost-sim/fencepost/sim/wire"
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

// view is the type of a view.
const view = "view"

// serversOwn are the databases that are not loaded and not written.
var serversOwn = []string{"admin", "config", "local"}

// Load stores everything that lies in the folder: DATABASE/COLLECTION.bson and its
// COLLECTION.metadata.json, if there is one. Both may end in .gz. An error names the file; what was
// loaded before it stays. Validators apply to later writes, not to the documents of the dump.
func Load(server *wire.Server, folder string) error {
	files, err := list(folder)
	if err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(folder, prelude)); err != nil && len(files) == 0 {
		return fmt.Errorf("%s: no file DATABASE/COLLECTION%s in it; mongodump --out writes such a folder", folder, dataSuffix)
	}
	if err := checkSize(files); err != nil {
		return err
	}
	for _, f := range files {
		if err := load(server, f.path, f.database, f.name); err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
	}
	return nil
}

// batch is how many documents are stored at once.
const batch = 1000

func load(server *wire.Server, path, database, name string) error {
	described, err := readMetadata(path)
	if err != nil {
		return err
	}

	t := target{server, database, name}
	if described.Type == view {
		return t.create(described.Options)
	}
	file, err := open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := t.create(described.Options); err != nil {
		return err
	}
	if err := t.fill(file); err != nil {
		return err
	}
	for _, specification := range described.Indexes {
		if err := t.index(specification); err != nil {
			return fmt.Errorf("index %s: %w; to load without it, remove it from %s",
				mongosim.Format(specification), err, metadataOf(path))
		}
	}
	return nil
}

// target is a collection that is loaded.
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
		document, err := next(file)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if document != nil {
			documents = append(documents, document)
		}
		if len(documents) == batch || err != nil && len(documents) > 0 {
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

// next reads one document. It returns io.EOF at the end of the file, and another error inside of a
// document.
func next(file io.Reader) (document bson.D, err error) {
	length := make([]byte, 4)
	if _, err := io.ReadFull(file, length); err != nil {
		return nil, err
	}
	size := binary.LittleEndian.Uint32(length)
	if size < 5 || size > maxDocumentSize {
		return nil, fmt.Errorf("a document says that it has %d bytes: this is no BSON, or it is damaged (the limit is 16 MiB)", size)
	}
	raw := make([]byte, size)
	copy(raw, length)
	if _, err := io.ReadFull(file, raw[4:]); err != nil {
		return nil, errors.New("the file ends inside of a document")
	}
	return rawbson.Decode(raw)
}

func readMetadata(path string) (described metadata, err error) {
	name := metadataOf(path)
	file, err := open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return described, nil
	} else if err != nil {
		return described, err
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
		err = bson.UnmarshalExtJSON(text, false, &described)
	}
	if err != nil {
		return described, fmt.Errorf("%s: %w", filepath.Base(name), err)
	}
	return described, nil
}

func (t target) index(specification bson.D) error {
	index, err := wire.ParseIndex(specification)
	if err != nil || index.Name == "_id_" {
		return err
	}
	return t.run(store.Command{Kind: store.CreateIndexes, Indexes: []store.Index{index}})
}
