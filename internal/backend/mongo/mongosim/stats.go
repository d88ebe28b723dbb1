package mongosim

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Collection and database statistics. Storage sizes are the plain sizes of the documents and index
// keys, divided by the scale. Sources: manual, "collStats", "dbStats" and "$collStats".

// CollectionStats answers collStats, also for a collection that does not exist.
func (s *Server) CollectionStats(database, name string, scale int64) (bson.D, error) {
	c := s.catalog.lookup(database, name)
	if c == nil {
		c = &collection{database: database, name: name}
	}
	if c.settings.view != nil {
		return nil, viewNotSupported(c)
	}
	return c.stats(scale), nil
}

func (c *collection) stats(scale int64) bson.D {
	data, keys := c.bytes()
	stats := bson.D{
		{Key: "ns", Value: c.namespace()}, {Key: "size", Value: bsonval.Narrow(data / scale)},
		{Key: "count", Value: bsonval.Narrow(int64(c.size))},
	}
	if c.size > 0 {
		stats = append(stats, bson.E{Key: "avgObjSize", Value: bsonval.Narrow(data / int64(c.size))})
	}
	sizes, total := bson.D{}, int64(0)
	for i, x := range c.indexes {
		sizes, total = append(sizes, bson.E{Key: x.Name, Value: bsonval.Narrow(keys[i] / scale)}), total+keys[i]
	}
	capped := c.settings.capped
	stats = append(stats,
		bson.E{Key: "numOrphanDocs", Value: int32(0)}, bson.E{Key: "storageSize", Value: bsonval.Narrow(data / scale)},
		bson.E{Key: "freeStorageSize", Value: int32(0)}, bson.E{Key: "capped", Value: capped != nil})
	if capped != nil {
		stats = append(
			stats, bson.E{Key: "max", Value: bsonval.Narrow(capped.documents)},
			bson.E{Key: "maxSize", Value: bsonval.Narrow(capped.bytes / scale)},
		)
	}
	return append(stats,
		bson.E{Key: "nindexes", Value: int32(len(c.indexes))}, bson.E{Key: "indexBuilds", Value: bson.A{}},
		bson.E{Key: "totalIndexSize", Value: bsonval.Narrow(total / scale)},
		bson.E{Key: "totalSize", Value: bsonval.Narrow((data + total) / scale)},
		bson.E{Key: "indexSizes", Value: sizes}, bson.E{Key: "scaleFactor", Value: bsonval.Narrow(scale)})
}

// bytes returns the total size of the documents, and of the keys of each index.
func (c *collection) bytes() (data int64, keys []int64) {
	keys = make([]int64, len(c.indexes))
	for r := c.first; r != nil; r = r.next {
		data += int64(bsonval.Size(r.document))
		for i := range r.keys {
			r.keys[i].each(func(key string) { keys[i] += int64(len(key)) })
		}
	}
	return data, keys
}

// DatabaseStats answers dbStats.
func (s *Server) DatabaseStats(database string, scale int64) bson.D {
	var collections, views, objects, indexes, data, keys int64
	for _, c := range s.catalog.collections(database) {
		if c.settings.view != nil {
			views++
			continue
		}
		collections, objects, indexes = collections+1, objects+int64(c.size), indexes+int64(len(c.indexes))
		size, indexSizes := c.bytes()
		data += size
		for _, n := range indexSizes {
			keys += n
		}
	}
	average, divisor := 0.0, float64(scale)
	if objects > 0 {
		average = float64(data) / float64(objects)
	}
	return bson.D{
		{Key: "db", Value: database}, {Key: "collections", Value: collections}, {Key: "views", Value: views},
		{Key: "objects", Value: objects},
		{Key: "avgObjSize", Value: average}, {Key: "dataSize", Value: float64(data) / divisor},
		{Key: "storageSize", Value: float64(data) / divisor},
		{Key: "indexes", Value: indexes}, {Key: "indexSize", Value: float64(keys) / divisor},
		{Key: "totalSize", Value: float64(data+keys) / divisor},
		{Key: "scaleFactor", Value: scale}, {Key: "fsUsedSize", Value: 0.0}, {Key: "fsTotalSize", Value: 0.0},
	}
}

func (h *pipelineHost) Stats(scale int64) (bson.D, error) {
	c := h.server.catalog.lookup(h.database, h.collection)
	if c == nil {
		return nil, mongoerr.New(mongoerr.NamespaceNotFound, "Collection [%s.%s] not found.", h.database, h.collection)
	}
	return c.stats(scale), nil
}
