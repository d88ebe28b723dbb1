package dumps

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
)

// Write dumps all non-system databases into the folder, creating it if needed. It replaces the
// files of the server's collections, and removes those of collections that the server has dropped
// or renamed. Other files stay.
func Write(server *wire.Server, folder string) error {
	var collections []collection
	var version [3]int32
	var err error
	server.Do(func(model *mongosim.Server) {
		collections, err = read(model)
		version = model.Version().Numbers()
	})
	if err != nil {
		return err
	}
	for _, c := range collections {
		if err := c.write(folder); err != nil {
			return err
		}
	}
	if len(collections) == 0 {
		content := fmt.Appendf(nil, `{"ServerVersion":"%d.%d.%d"}`, version[0], version[1], version[2])
		if err := replace(filepath.Join(folder, prelude), content); err != nil {
			return err
		}
	}
	return removeStale(server, folder, collections)
}

// removeStale removes what would bring back old data at the next Load: the files of dropped
// collections, and compressed or differently escaped files of the written ones.
func removeStale(server *wire.Server, folder string, written []collection) error {
	files, err := list(folder)
	for _, f := range files {
		// A deeper folder is another dump, such as a backup.
		stale := filepath.Dir(filepath.Dir(f.path)) == filepath.Clean(folder) &&
			!slices.ContainsFunc(written, func(c collection) bool {
				return strings.EqualFold(c.name, f.name) &&
					sameFile(c.path(folder)+metadataSuffix, metadataOf(f.path))
			})
		if stale {
			server.Do(func(model *mongosim.Server) { stale = model.EverCreated(f.database, f.name) })
		}
		if stale {
			err = errors.Join(err, remove(f.path), remove(metadataOf(f.path)))
		}
	}
	return err
}

// sameFile also holds for names that differ only in case, where the file system ignores it.
func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// replace keeps the old file until the new one is complete.
func replace(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	mode := fs.FileMode(0o644)
	if old, err := os.Stat(path); err == nil {
		mode = old.Mode().Perm()
	}
	partial := path + ".partial"
	if err := os.WriteFile(partial, content, mode); err != nil {
		return errors.Join(err, remove(partial))
	}
	return os.Rename(partial, path)
}

// collection is a snapshot of one collection.
type collection struct {
	database, name string
	documents      []bson.D
	metadata       metadata
}

func read(model *mongosim.Server) (collections []collection, err error) {
	for _, database := range model.DatabaseNames() {
		if slices.Contains(systemDatabases, database) {
			continue
		}
		found, err := model.Run(time.Now(), database, store.Command{Kind: store.ListCollections})
		if err != nil {
			return nil, err
		}
		for _, info := range found.Documents {
			c := collection{database: database}
			c.metadata.Type, c.metadata.Options, c.metadata.Indexes = "collection", bson.D{}, []bson.D{}
			for _, field := range info {
				switch field.Key {
				case "name":
					c.name, _ = field.Value.(string)
				case "type":
					c.metadata.Type, _ = field.Value.(string)
				case "options":
					c.metadata.Options, _ = field.Value.(bson.D)
				}
			}
			c.metadata.CollectionName = c.name
			if c.metadata.Type == view {
				collections = append(collections, c)
				continue
			}
			indexes, err := model.Run(time.Now(), database, store.Command{Kind: store.ListIndexes, Collection: c.name})
			if err != nil {
				return nil, err
			}
			c.metadata.Indexes = indexes.Documents
			c.documents = model.Documents(database, c.name)
			collections = append(collections, c)
		}
	}
	return collections, nil
}

func (c collection) path(folder string) string {
	return filepath.Join(folder, c.database, url.PathEscape(c.name))
}

func (c collection) write(folder string) error {
	path := c.path(folder)
	encoded, err := bson.MarshalExtJSON(c.metadata, true, false)
	if err != nil {
		return err
	}
	if err := replace(path+metadataSuffix, encoded); err != nil {
		return err
	}
	if c.metadata.Type == view {
		return remove(path + dataSuffix)
	}
	var content []byte
	for _, document := range c.documents {
		raw, err := bson.Marshal(document)
		if err != nil {
			return err
		}
		content = append(content, raw...)
	}
	return replace(path+dataSuffix, content)
}
